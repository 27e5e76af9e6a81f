import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { StateFile } from '../../../lib/common/disk/index.ts'
import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { BOOT_ID, isRunning, RUNNER_NAME, UnitDirectory, type ProcessMark } from '../../execution/index.ts'

const COUNT_MAX = 10_000
const CHARS_MAX = 4_096
const whole = shape.integer()
const text = shape.text(CHARS_MAX)
const shares = shape.table(whole, { countMax: COUNT_MAX, keyCharsMax: CHARS_MAX })
const resources = { cores: whole, memoryBytes: whole, gpus: shape.optional(shares) }
const mark = shape.record({ pid: shape.integer(1), begun: text })
const gpuCount: shape.Shape<number | 'all'> = (value, path) => (value === 'all' ? value : whole(value, path))

const entryShape = shape.record({
  bootId: text,
  daemon: mark,
  /** The job plugin's data directory. */
  dataDir: text,
  capacity: shape.record(resources),
  units: shape.list(
    shape.record({
      ...resources,
      unitId: text,
      fromMs: whole,
      untilMs: shape.optional(whole),
      isInReservation: shape.boolean,
      processes: shape.list(mark, 2),
    }),
    COUNT_MAX,
  ),
  reservations: shape.list(shape.record({ ...resources, fromMs: whole, untilMs: whole }), COUNT_MAX),
  waiting: shape.optional(
    shape.record({
      ...resources,
      gpuChoice: shape.optional(shape.record({ options: shares, count: gpuCount })),
      limitMs: shape.optional(whole),
      sinceMs: whole,
      expiresMs: whole,
    }),
  ),
})

/** One daemon's file in the ledger: its claims, and the processes that show whether they still stand. */
export type Entry = ShapeOf<typeof entryShape>

/** Opens an entry. It is not synced, because no unit survives a power failure. */
export function entryFile(path: string): StateFile<Entry> {
  return new StateFile({
    path,
    version: 1,
    mode: 0o644,
    sync: false,
    parse: (value) => entryShape(value, 'entry'),
    onDamage: { type: 'refuse', remedy: 'restart its daemon, or delete it', isInMessage: true },
  })
}

export function hasLiveDaemon({ bootId, daemon }: Entry): boolean {
  return bootId === BOOT_ID && mayBeRunning(daemon)
}

/** Returns the claims that outlive an entry's daemon: units that still run, and reservations that have not ended. */
export function survivingClaims({ waiting: _waiting, ...entry }: Entry, wallMs: number): Entry {
  const stillRuns = ({ unitId, processes, untilMs = Infinity }: Entry['units'][number]): boolean => {
    const known = processes.length > 0 ? processes : findProcesses(entry.dataDir, unitId)
    return known ? known.some(mayBeRunning) : wallMs < untilMs
  }
  return {
    ...entry,
    units: entry.bootId === BOOT_ID ? entry.units.filter(stillRuns) : [],
    reservations: entry.reservations.filter(({ untilMs }) => wallMs < untilMs),
  }
}

export function processesOf({ shim, group }: UnitDirectory): ProcessMark[] {
  return [shim, group].filter((one) => one !== undefined)
}

/** Looks for the processes that a daemon did not live to publish. Returns undefined if its files are unreadable. */
function findProcesses(dataDir: string, unitId: string): ProcessMark[] | undefined {
  const root = join(dataDir, 'units')
  try {
    // An array element may be in any of the runners.
    const names = readdirSync(root).filter((name) => name.startsWith(`${unitId}.`) || name.startsWith(RUNNER_NAME))
    return names.flatMap((name) => processesOf(new UnitDirectory(join(root, name))))
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? [] : undefined
  }
}

/** Counts a process as running if /proc hides it, as it does with `hidepid` for those of other users. */
function mayBeRunning(marked: ProcessMark): boolean {
  if (isRunning(marked)) return true
  try {
    process.kill(marked.pid, 0)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM' && !existsSync(`/proc/${marked.pid}/stat`)
  }
}
