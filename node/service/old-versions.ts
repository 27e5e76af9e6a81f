// Finds the versions that `roost deploy` or `roost upgrade` has installed and nothing uses. Machines can share the
// directory, and cannot see each other's processes, so each lists what it needs in a record, `.used-by-HOST`. Its first
// line is the current version and its second the previous one. A deployment in progress claims its version in
// `.used-by-HOST.next`.
import { readdirSync, statSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { readSystemFile } from '../../lib/common/index.ts'
import { writeFileAtomic } from '../data/index.ts'

const RECORD_PREFIX = '.used-by-'
/** Marks a record that lists every version in use. Earlier releases list only two. */
const COMPLETE = '# roost-versions/1'
/** How long an unlisted version stays if another machine's record is not complete. */
const UNLISTED_MS = 7 * 86_400_000
/** An upload that is this old was interrupted. */
const UPLOAD_MS = 86_400_000
/** Allows for the kernel's rounding of start times. */
const START_ERROR_MS = 2_000

export interface VersionUse {
  readonly nowMs: number
  /** When this machine's oldest running job started. It may call any version that was current since. */
  readonly oldestJobMs: number
  /** Returns whether a process or a service of this machine refers to a version. */
  isReferenced(id: string): boolean
}

export interface OldVersions {
  /** The directories that can be deleted. */
  readonly unused: readonly string[]
  /** Stores what this machine needs. Call it before deleting them. */
  record(): Promise<void>
}

export function findOldVersions(directory: string, { nowMs, oldestJobMs, isReferenced }: VersionUse): OldVersions {
  const names = readdirSync(directory)
  const linesOf = (name: string): string[] => readSystemFile(join(directory, name)).split('\n')
  const ageMs = (name: string): number =>
    nowMs - (statSync(join(directory, name), { throwIfNoEntry: false })?.ctimeMs ?? nowMs)
  const installed = names.filter(isId)
  const ownName = RECORD_PREFIX + hostname()
  const own = linesOf(ownName)
  const [current, previous] = own.filter(isId)
  const retiredMs = (id: string): number =>
    Number(own.find((line) => line.startsWith(`# ${id} `))?.split(' ')[2]) || nowMs
  const mayHaveRun = (id: string): boolean => own.includes(id) || !own.includes(COMPLETE)
  const older = installed.filter(
    (id) =>
      id !== current &&
      id !== previous &&
      (isReferenced(id) || (mayHaveRun(id) && oldestJobMs < retiredMs(id) + START_ERROR_MS)),
  )
  const retired = [previous ?? [], older].flat()
  const kept = [current ?? [], retired].flat()

  const others = names.filter((name) => name.startsWith(RECORD_PREFIX) && name !== ownName).map(linesOf)
  const isCertain = others.every((lines) => lines.includes(COMPLETE))
  const unlisted = installed.filter((id) => ![kept, ...others].some((ids) => ids.includes(id)))
  const unused = [
    ...unlisted.filter((id) => isCertain || ageMs(id) > UNLISTED_MS),
    ...names.filter((name) => name.startsWith('.new-') && ageMs(name) > UPLOAD_MS),
  ]
  const lines = [...kept, COMPLETE, ...retired.map((id) => `# ${id} ${retiredMs(id)}`), '']
  return {
    unused: unused.map((name) => join(directory, name)),
    record: async () => {
      if (current !== undefined) await writeFileAtomic(join(directory, ownName), lines.join('\n'), { mode: 0o644 })
    },
  }
}

/** Returns the path of this machine's record, and the names of the other machines that use the directory. */
export function findVersionRecords(directory: string): { readonly own: string; readonly others: readonly string[] } {
  const hosts = readdirSync(directory)
    .filter((name) => name.startsWith(RECORD_PREFIX) && !name.endsWith('.next'))
    .map((name) => name.slice(RECORD_PREFIX.length))
  return { own: join(directory, RECORD_PREFIX + hostname()), others: hosts.filter((host) => host !== hostname()) }
}

/** Returns the name of the directory for the tarball with this hash. */
export function versionIdOf(sha256: string): string {
  return sha256.slice(0, 16)
}

function isId(name: string): boolean {
  return /^[0-9a-f]{16}$/.test(name)
}
