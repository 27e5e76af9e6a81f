import type { GridFiles, Host } from '../../../overlay/contract/index.ts'
import type { JobAgent } from '../../protocol/index.ts'
import type { JobSettings } from '../settings.ts'

/** What every part of the plugin is built on. */
export interface Basis {
  readonly host: Host
  readonly settings: JobSettings
  /** The volumes, if this node runs the file plugin. */
  readonly files: GridFiles | undefined
  /** The scheduler, which is not started until all parts exist. */
  readonly agent: JobAgent
  readonly shutdown: Shutdown
}

/** The stages of a shutdown, in the order in which they run. Within a stage, what was registered last stops first. */
export interface Shutdown {
  /** Timers and watchers, which could start new work. */
  readonly background: DisposableStack
  /** The scheduler and its hold on the machine. Units keep running. */
  readonly scheduler: AsyncDisposableStack
  /** Whatever is still being sent to other nodes. */
  readonly transfers: AsyncDisposableStack
  readonly stores: AsyncDisposableStack
}

/** Divides a stack into stages, because the parts do not stop in the reverse of the order in which they are built. */
export function stagesOf(cleanups: AsyncDisposableStack): Shutdown {
  const stores = cleanups.use(new AsyncDisposableStack())
  const transfers = cleanups.use(new AsyncDisposableStack())
  const scheduler = cleanups.use(new AsyncDisposableStack())
  const background = cleanups.use(new DisposableStack())
  return { background, scheduler, transfers, stores }
}
