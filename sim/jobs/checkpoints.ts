import { RoostError, asRoostError, type CallEnv, type PeerId } from '../../overlay/index.ts'
import type {
  JobId,
  CheckpointOrder,
  CopyState,
  Saver,
  SavedState,
  UnitId,
  EarlierFiles,
  UnitOrder,
  Launcher,
  Suspender,
} from '../../aem/protocol/index.ts'

/** A machine's checkpoint store. A simulated checkpoint is just the amount of work done. */
export class SavedWork {
  /** The checkpoints stored here, for units on any machine. */
  readonly kept = new Map<string, number>()
  /** The least work that this machine acknowledged for each checkpoint of its own units. */
  readonly saved = new Map<string, number>()
  /** When the sandbox in each uploaded checkpoint of its own units was captured, in virtual time. */
  readonly captures: { readonly key: string; readonly unitId: UnitId; readonly atMs: number }[] = []
  /** The periods in which its units were frozen for a gang's checkpoint. */
  readonly freezes: { readonly unitId: UnitId; readonly fromMs: number; untilMs: number }[] = []
  /** The units that are suspended only for a checkpoint. */
  readonly frozen = new Set<UnitId>()
  /** The last round that each unit has joined. */
  readonly rounds = new Map<UnitId, number>()
}

/** Returns a machine if it is reachable now. */
export type Reach = (id: PeerId) => { readonly work: SavedWork } | undefined

type Time = Pick<CallEnv<never, never>, 'sleep' | 'rng'>

export function workKey(jobId: JobId, checkpoint: number, place: number): string {
  return `${jobId}/${checkpoint}/${place}`
}

export interface SavingMachine {
  readonly work: SavedWork
  readonly reach: Reach
  /** Returns the work that a unit has done so far. */
  doneMs(unitId: UnitId): number
  jobOf(unitId: UnitId): JobId
  /** A planted bug: acknowledge checkpoints without storing them. */
  readonly isForgetful: boolean
  /** A planted bug: thaw each unit as soon as its own sandbox is captured. */
  readonly thawsEarly: boolean
  readonly launcher: Pick<Launcher, 'signal'> & Suspender
  isSuspended(unitId: UnitId): boolean
  nowMs(): number
}

export function saverOf(env: Time, machine: SavingMachine): Saver {
  const { work, reach, doneMs, jobOf, isForgetful, launcher, nowMs } = machine
  const packed = new Map<UnitId, { readonly done: number; readonly atMs: number }>()
  const saver: Saver = {
    signal: (unitId, signal) => launcher.signal(unitId, signal).then(() => true),
    recordRound: (unitId, checkpoint) => void work.rounds.set(unitId, checkpoint),
    lastRoundOf: (unitId) => work.rounds.get(unitId) ?? 0,
    freeze: async (unitId) => {
      if (!machine.isSuspended(unitId)) work.frozen.add(unitId)
      await launcher.suspend(unitId)
      work.freezes.push({ unitId, fromMs: nowMs(), untilMs: Infinity })
    },
    thaw: async (unitId) => {
      if (work.frozen.has(unitId)) await launcher.resume(unitId)
    },
    saveChanges: async (unitId, saving) => {
      const bytes = await saver.pack(unitId, saving.checkpoint)
      return { snapshot: await saver.give(unitId, saving), bytes }
    },
    pack: async (unitId) => {
      await env.sleep(env.rng.below(100))
      const done = Math.round(doneMs(unitId))
      packed.set(unitId, { done, atMs: nowMs() })
      if (machine.thawsEarly) await saver.thaw(unitId)
      return done
    },
    give: async (unitId, { checkpoint, place, keepers: replicas }) => {
      const key = workKey(jobOf(unitId), checkpoint, place)
      const { done, atMs } = packed.get(unitId)!
      work.captures.push({ key, unitId, atMs })
      let copiesCount = 0
      for (const replica of replicas) {
        await env.sleep(env.rng.below(200))
        const there = reach(replica)
        if (there) copiesCount++
        if (!isForgetful) there?.work.kept.set(key, done)
      }
      if (2 * copiesCount <= replicas.length)
        throw new RoostError(
          'PEER_UNREACHABLE',
          `only ${copiesCount} of ${replicas.length} replicas stored the checkpoint`,
        )
      work.saved.set(key, Math.min(done, work.saved.get(key) ?? Infinity))
      return [checkpoint, done].map((part) => String(part).padStart(32, '0')).join('')
    },
  }
  return saver
}

/** Checks that a keeper has all `unitsCount` parts of a checkpoint, and copies them. */
export function copyWork(
  { jobId, checkpoint, from, to }: CheckpointOrder,
  unitsCount: number,
  reach: Reach,
): CopyState {
  const [source, target] = [reach(from), reach(to ?? from)]
  if (!source || !target) throw new RoostError('PEER_UNREACHABLE', 'the keeper is unreachable')
  const keys = Array.from({ length: unitsCount }, (_, place) => workKey(jobId, checkpoint, place))
  if (!keys.every((key) => source.work.kept.has(key))) return 'lacking'
  for (const key of keys) target.work.kept.set(key, source.work.kept.get(key)!)
  return 'stored'
}

/** How long a unit tries to fetch its checkpoint before its start fails. */
const FETCH_MS_MAX = 600_000
const RETRY_MS = 1_000

/** Fetches a unit's checkpointed work from any reachable replica. */
export async function fetchWork(
  { jobId, index }: { readonly jobId: JobId; readonly index: number },
  { checkpoint, keepers: replicas }: SavedState,
  { env, reach }: { readonly env: Time; readonly reach: Reach },
): Promise<number> {
  for (let waitedMs = 0; waitedMs < FETCH_MS_MAX; waitedMs += RETRY_MS) {
    await env.sleep(env.rng.below(200))
    for (const replica of replicas) {
      const done = reach(replica)?.work.kept.get(workKey(jobId, checkpoint, index))
      if (done !== undefined) return done
    }
    await env.sleep(RETRY_MS)
  }
  throw new RoostError('UNIT_FAILED', `no replica provides checkpoint ${checkpoint}`)
}

/** Fetches the work of a resumable job's earlier attempts. A simulated snapshot's hash is its checkpoint and its work. */
export async function fetchEarlierWork(
  { jobId, index, tasks }: UnitOrder,
  { snapshots: [snapshot], keepers }: EarlierFiles,
  from: { readonly env: Time; readonly reach: Reach },
): Promise<number> {
  if (snapshot === undefined) return 0
  const saved = { checkpoint: Number(snapshot.slice(0, 32)), keepers }
  return fetchWork({ jobId, index: tasks ? 0 : index }, saved, from).then(
    () => Number(snapshot.slice(32)),
    (thrown: unknown) => (asRoostError(thrown).code === 'UNIT_FAILED' ? 0 : Promise.reject(thrown)),
  )
}
