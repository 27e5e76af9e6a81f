import { shellWord } from '../../../overlay/index.ts'

/** Formats a job's `run` as a shell command. */
export function commandText(run: string | readonly string[]): string {
  if (isLauncher(run)) return `(script) ${commandText(run.slice(5))}`.trimEnd()
  return typeof run === 'string' ? run.trimEnd() : run.map(shellWord).join(' ')
}

/** Returns the text of a submitted script without arguments, if `run` holds it unchanged. */
export function scriptOf(run: string | readonly string[]): string | undefined {
  return isLauncher(run) && run.length === 5 && run[4]?.startsWith('#') ? run[4] : undefined
}

/** A submitted script is wrapped in a launcher, which takes the script's text and then its arguments. */
export function isLauncher(run: string | readonly string[]): boolean {
  return run[3] === 'script' && run[2]?.includes('>"$TMPDIR/$0"') === true
}
