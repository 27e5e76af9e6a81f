import { printableLine } from '../../lib/terminal/index.ts'

/** How many names a note lists. */
const NAMES_COUNT_MAX = 20

/** What stayed behind although a job may need it. Paths are those that it would have in the job's folder. */
export interface LeftOut {
  /** Ignored directories with the user's own files. */
  readonly directories: readonly string[]
  /** Credential files and private keys. */
  readonly credentials: readonly string[]
}

/** Returns a line for each kind of thing that stayed behind, which says how to send it. */
export function leftOutNotes({ directories = [], credentials = [] }: Partial<LeftOut> = {}): string[] {
  const notes: string[] = []
  if (directories.length > 0)
    notes.push(
      `not sent (your ignored files in these directories): ${namesText(directories)}; ` +
        'if the job reads one, add --in DIR; if it only writes there, let it create the directory',
    )
  if (credentials.length > 0)
    notes.push(
      `not sent (credentials): ${namesText(credentials)}; ` +
        "if the job needs one, and its machines' owners may read it, add --in FILE, or !FILE to .roostignore",
    )
  return notes
}

function namesText(names: readonly string[]): string {
  const shown = names.toSorted((one, other) => one.length - other.length).slice(0, NAMES_COUNT_MAX)
  const more = names.length > shown.length ? ` and ${names.length - shown.length} more` : ''
  return printableLine(shown.sort().join(', ')) + more
}
