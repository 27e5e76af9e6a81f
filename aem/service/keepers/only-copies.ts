import type { MovedResults } from '../../../overlay/contract/index.ts'
import { asRoostError, Semaphore, type PeerId } from '../../../overlay/index.ts'
import { isFinal, standingOf, type JobId, type JobView } from '../../protocol/index.ts'
import type { RemoteJobs } from '../peers/index.ts'
import type { InputKeeper } from './input-keeper.ts'
import type { InputSweep } from './input-sweep.ts'
import type { ChoicePorts, KeeperChoice } from './keeper-choice.ts'
import type { KeptJobs } from './kept-jobs.ts'

/** How long a leaving node waits for a controller to order a copy, before it reports that none is being made. */
const ORDER_MS_MAX = 120_000
const ASKING_COUNT_MAX = 8
const JOBS_SHOWN_MAX = 5

interface Dependencies {
  readonly self: PeerId
  readonly ports: ChoicePorts
  readonly sweep: Pick<InputSweep, 'jobIds'>
  readonly view: (jobId: JobId) => JobView | undefined
  readonly remoteJobs: Pick<RemoteJobs, 'look'>
  readonly keptJobs: Pick<KeptJobs, 'describe'>
  readonly choice: Pick<KeeperChoice, 'targetsFor'>
  readonly inputKeeper: Pick<InputKeeper, 'isCopying'>
}

/** Tells a node that wants to leave which unfinished jobs have their inputs nowhere else. Their controllers move them. */
export class OnlyCopies {
  readonly #dependencies: Dependencies
  /** When a departure last got closer, and how many jobs it then waited for. */
  #progress = { atMs: 0, count: Infinity }

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** A dry run forgets earlier failures. */
  async status({ isDryRun }: { readonly isDryRun: boolean }): Promise<MovedResults> {
    const { sweep, inputKeeper } = this.#dependencies
    const semaphore = new Semaphore(ASKING_COUNT_MAX)
    const ids = sweep.jobIds
    const states = await Promise.all(ids.map((jobId) => semaphore.run(() => this.#stateOf(jobId))))
    const having = (wanted: (typeof states)[number]): JobId[] => ids.filter((_, at) => states[at] === wanted)
    const { length: count } = having('movable')
    if (isDryRun || inputKeeper.isCopying || count !== this.#progress.count)
      this.#progress = { atMs: performance.now(), count }
    const isStalled = performance.now() - this.#progress.atMs > ORDER_MS_MAX
    const lost = [...having('stuck'), ...(isStalled ? having('movable') : [])]
    const more = lost.length > JOBS_SHOWN_MAX ? ` and ${lost.length - JOBS_SHOWN_MAX} more` : ''
    const loss = `no other machine that is up has or takes the inputs of ${lost.slice(0, JOBS_SHOWN_MAX).join(', ')}${more}`
    return {
      pendingCount: having('running').length + (isStalled ? 0 : count),
      losses: lost.length > 0 ? [`${loss} (start a machine that could run them, or cancel them)`] : [],
    }
  }

  async #stateOf(jobId: JobId): Promise<'safe' | 'running' | 'movable' | 'stuck'> {
    const { self, ports, view, remoteJobs, keptJobs, choice } = this.#dependencies
    try {
      const { state, keepers = [self], units } = view(jobId) ?? (await remoteJobs.look(jobId))
      const isCovered = keepers.some((node) => node !== self && standingOf(node, ports) === 'up')
      if (isFinal(state) || isCovered || !keepers.includes(self)) return 'safe'
      if ((await choice.targetsFor(await keptJobs.describe(jobId))).targets.length > 0) return 'movable'
      // A departure waits for this node's units anyway.
      return units.some((unit) => unit.node === self && ['starting', 'running'].includes(unit.state))
        ? 'running'
        : 'stuck'
    } catch (thrown) {
      // A submission that was refused leaves copies that no log names. Otherwise the controller may yet return.
      return asRoostError(thrown).code === 'JOB_NOT_FOUND' ? 'safe' : 'movable'
    }
  }
}
