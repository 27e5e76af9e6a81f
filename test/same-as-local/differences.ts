import { hash } from 'node:crypto'
import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { Run } from './day.ts'
import { UNREPEATABLE } from './project.ts'

export const [STDOUT, STATUS] = ['(stdout)', '(exit code)']
/** The name of a version that roost keeps beside another. */
export const KEPT_COPY = /\.roost-[\w-]+$/

/** A description of each path in a folder and, after a run, of `STDOUT` and `STATUS`. */
export type State = ReadonlyMap<string, string>

export interface Difference {
  readonly subject: string
  readonly local: string | undefined
  readonly grid: string | undefined
}

/** The ways in which a job is meant to differ from a local run. Each counts only if roost reported it in `notes`. */
const DELIBERATE: Readonly<Record<string, (difference: Difference, notes: string, run: Run) => boolean>> = {
  'a version is kept if it was not sent, or is from another attempt': ({ subject }, notes, { midway = [] }) =>
    notes.includes(`is kept as ${subject}\n`) &&
    (subject.startsWith('scratch/') || midway.some(({ type }) => type === 'move')),
  'an edit during the run wins, and the command fails': ({ subject, grid }, notes) =>
    notes.includes('notes/plan.txt has changed here since') &&
    (subject === STATUS ? grid === '1' : subject.startsWith('notes/plan.txt.roost-')),
  'a file that exists only in the folder is not deleted, and the command fails': ({ subject, local, grid }, notes) =>
    subject === STATUS
      ? grid === '1' && notes.includes('your version exists only here')
      : local === undefined && notes.includes(`the job deleted 1 file (${subject}), but your version exists only here`),
  "the user's own ignored files are not sent": ({ subject }, notes) =>
    [STDOUT, STATUS].includes(subject) && /ignored files that the job names.*local\.cfg/.test(notes),
  'changes to the repository stay behind': ({ subject }, notes) =>
    subject === '.git' && notes.includes('left behind: .git'),
  'links that lead outside stay behind': ({ subject, local }, notes) =>
    local?.startsWith('-> /') === true && notes.includes(`skipped "${subject}": the link points outside`),
  'background processes end with the job, which fails': ({ subject, grid }, notes) =>
    (subject === STATUS ? grid === '125' : [STDOUT, 'late.log'].includes(subject)) &&
    /background processes .* were killed/.test(notes),
}

/** Returns why a difference is deliberate, or undefined if it is a fault. */
export function reasonFor(difference: Difference, notes: string, run: Run): string | undefined {
  return Object.entries(DELIBERATE).find(([, applies]) => applies(difference, notes, run))?.[0]
}

export function differencesBetween(local: State, grid: State): Difference[] {
  return [...new Set([...local.keys(), ...grid.keys()])]
    .map((subject) => ({ subject, local: local.get(subject), grid: grid.get(subject) }))
    .filter((difference) => difference.local !== difference.grid)
}

export function textOf({ subject, local, grid }: Difference): string {
  return `${subject}: ${local ?? 'absent'} locally, but ${grid ?? 'absent'} through roost`
}

/** Describes the contents, links and executable bits in a folder. A repository is described by its current branch and the last commit of main. */
export function stateOf(folder: string): State {
  const state = new Map<string, string>()
  const names = readdirSync(folder)
  for (const name of names) {
    const path = join(folder, name)
    const stats = lstatSync(path)
    if (name === '.git')
      state.set(name, ['HEAD', 'refs/heads/main'].map((file) => describe(readFileSync(join(path, file)))).join())
    else if (stats.isSymbolicLink()) state.set(name, `-> ${readlinkSync(path)}`)
    else if (UNREPEATABLE.test(name)) state.set(name, 'a file')
    else if (stats.isFile()) state.set(name, describe(readFileSync(path)) + (stats.mode & 0o100 ? ', executable' : ''))
    else {
      state.set(name, 'a directory')
      names.push(...readdirSync(path).map((child) => `${name}/${child}`))
    }
  }
  return state
}

/** Describes the contents of the regular files in some folders, each with one of its paths. */
export function contentsIn(...folders: string[]): Map<string, string> {
  const paths = folders.filter((folder) => existsSync(folder))
  const contents = new Map<string, string>()
  for (const path of paths) {
    const stats = lstatSync(path)
    if (stats.isFile()) contents.set(describe(readFileSync(path)), path)
    else if (stats.isDirectory()) paths.push(...readdirSync(path).map((name) => join(path, name)))
  }
  return contents
}

/** Quotes short contents, and summarises long ones. */
export function describe(data: Buffer): string {
  return data.length <= 300 ? JSON.stringify(data.toString('latin1')) : `${data.length} bytes, ${hash('sha1', data)}`
}
