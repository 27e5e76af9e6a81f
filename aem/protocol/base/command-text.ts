/** Formats a job's `run` as a shell command. */
export function commandText(run: string | readonly string[]): string {
  // A submitted script is wrapped in a launcher, which takes the script's text and then its arguments.
  if (typeof run !== 'string' && run[3] === 'script' && run[2]?.includes('>"$TMPDIR/$0"'))
    return `(script) ${commandText(run.slice(5))}`.trimEnd()
  return typeof run === 'string' ? run.trimEnd() : run.map(quoted).join(' ')
}

function quoted(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`
}
