import type { AnswerJob, ConnectInUnit, JobCaller, JobSocket, Log } from '../../../overlay/contract/index.ts'
import { closeServer, listenOnSocket, nodeListener, withPlainApi, type Surface } from '../../api/index.ts'
import type { DaemonApplications } from './applications.ts'

/** The maximum number of concurrent connections to a unit's socket. Further ones are closed immediately. */
const CONNECTIONS_COUNT_MAX = 64

/**
 * Serves the API to each unit on its own Unix socket, which identifies the unit. The API decides what a job may call.
 */
export class JobSockets {
  readonly #applications: DaemonApplications
  readonly #log: Log
  readonly #surface: Promise<Surface>

  /** Units may be running before the API is ready. Their requests wait until it is. */
  constructor(applications: DaemonApplications, surface: Promise<Surface>, log: Log) {
    this.#surface = surface
    this.#applications = applications
    this.#log = log
  }

  async serve(
    path: string,
    job: JobCaller,
    connect?: ConnectInUnit,
    answer?: AnswerJob,
  ): Promise<JobSocket & { close(): Promise<void> }> {
    const surface: Surface = async (request, caller) => {
      const routes = await this.#surface
      return (await answer?.(request)) ?? routes(request, caller)
    }
    const listener = nodeListener(surface, () => ({ via: 'job', job }), this.#log)
    // A job may use the plain API's paths, but nothing is signed for it.
    const server = await listenOnSocket(path, withPlainApi(listener, listener))
    server.maxConnections = CONNECTIONS_COUNT_MAX
    this.#applications.adopt(job, connect)
    let isUsed = false
    server.once('connection', () => (isUsed = true))
    let closing: Promise<void> | undefined
    const close = (): Promise<void> => (closing ??= closeServer(server, () => isUsed))
    return {
      close,
      call: async (input, init) => surface(new Request(input, init), { via: 'job', job }),
      end: async () => {
        await Promise.all([close(), this.#applications.end({ type: 'unit', unit: job.unit, job: job.id })])
      },
    }
  }
}
