import { RoostError, asRoostError, type CallEnv, type PeerId } from '../../overlay/index.ts'
import type { JobId, Saver, SavedState, UnitId, EarlierFiles, UnitOrder } from '../../aem/protocol/index.ts'

/** A machine's checkpoint store. A simulated checkpoint is just the amount of work done. */
export class SavedWork {
  /** The checkpoints stored here, for units on any machine. */
  readonly kept = new Map<string, number>()
  /** The least work that this machine acknowledged for each checkpoint of its own units. */
  readonly saved = new Map<string, number>()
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
}

export function saverOf(env: Time, { work, reach, doneMs, jobOf, isForgetful }: SavingMachine): Saver {
  const packed = new Map<UnitId, number>()
  const saver: Saver = {
    saveChanges: async (unitId, saving) => {
      const bytes = await saver.pack(unitId, saving.checkpoint)
      await saver.give(unitId, saving)
      return { snapshot: [saving.checkpoint, bytes].map((part) => String(part).padStart(32, '0')).join(''), bytes }
    },
    pack: async (unitId) => {
      await env.sleep(env.rng.below(100))
      const done = Math.round(doneMs(unitId))
      packed.set(unitId, done)
      return done
    },
    give: async (unitId, { checkpoint, place, keepers: replicas }) => {
      const key = workKey(jobOf(unitId), checkpoint, place)
      const done = packed.get(unitId)!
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
    },
  }
  return saver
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
