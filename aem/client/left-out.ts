import { printableLine } from '../../lib/terminal/index.ts'

/** How many names a note lists. */
const NAMES_COUNT_MAX = 20

/** What stayed behind although a job may need it. Paths are those that it would have in the job's folder. */
export interface LeftOut {
  /** Ignored directories with the user's own files. */
  readonly directories: readonly string[]
  /** Credential files and private keys. */
  readonly credentials: readonly string[]
  /** Links out of the folder, which are sent without their targets. */
  readonly links: readonly string[]
}

/** Returns a line for each kind of thing that stayed behind, which says how to send it. */
export function leftOutNotes({ directories = [], credentials = [], links = [] }: Partial<LeftOut> = {}): string[] {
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
  if (links.length > 0)
    notes.push(
      `not sent (the targets of links that point outside the folder): ${namesText(links)}; ` +
        "if the job's machines lack one, add --in LINK",
    )
  return notes
}

function namesText(names: readonly string[]): string {
  const shown = names.toSorted((one, other) => one.length - other.length).slice(0, NAMES_COUNT_MAX)
  const more = names.length > shown.length ? ` and ${names.length - shown.length} more` : ''
  return printableLine(shown.sort().join(', ')) + more
}
