/**
 * The parts of the job plugin that publish, find and follow jobs, on top of the scenario's table of jobs. One small
 * protocol stands in for the agent's `who-has` request and for the HTTP route that reads a job's log.
 */
import { findController, parseJobEvent, type JobView, type SearchPorts } from '../aem/protocol/index.ts'
import { ControllerClient, DirectoryPublisher, RemoteJobs } from '../aem/service/peers/index.ts'
import { createWholeGrid } from '../node/daemon/whole-grid.ts'
import type { Network } from '../node/net/index.ts'
import type { Events, Host, Log } from '../overlay/contract/index.ts'
import { RoostError, shape, type CallEnv, type CallWire, type PeerId, type ShapeOf } from '../overlay/index.ts'
import type { Job, JobListener, Machine } from '../sim/scenario/directory/testbed.ts'

/** The plugin's timeouts for `who-has` and for reading a log. */
const ASK_MS = 5_000
const LOG_MS = 15_000
const PAGE_COUNT_MAX = 1_000

/** With `from`, the controller also returns the events from that number on. */
const readRequest = shape.record({ jobId: shape.text(64), from: shape.optional(shape.integer(1)) })
const readReply = shape.record({
  role: shape.oneOf('controller', 'replica', 'none'),
  events: shape.list(parseJobEvent, PAGE_COUNT_MAX),
})
type Request = ShapeOf<typeof readRequest>
type Reply = ShapeOf<typeof readReply>

const jobsWire: CallWire<Request, Reply> = {
  id: '/roost/simulated-jobs/1',
  messageBytesMax: 262_144,
  parseRequest: (value) => readRequest(value, 'request'),
  parseReply: (value) => readReply(value, 'reply'),
}

export class JobPlugin {
  readonly publisher: DirectoryPublisher
  readonly #network: Network
  readonly #machine: Machine
  readonly #host: Host
  readonly #env: CallEnv<Request, Reply>
  readonly #ending = new AbortController()
  readonly #startedMs = Date.now() - performance.now()

  constructor(network: Network, machine: Machine, log: Log) {
    const { self, runtime, directory, providers } = network
    const { discovery: nodes } = machine
    this.#network = network
    this.#machine = machine
    this.#env = network.serve(jobsWire, { answer: (_, request) => this.#answer(request) })
    const noCensus = (): Promise<never> => Promise.reject(new RoostError('DENIED', 'the fallbacks are off'))
    const grid = createWholeGrid({ runtime, nodes, enrolled: () => [], fetchCell: noCensus, sweep: noCensus })
    const jobDirectory = {
      providers,
      publishJob: directory.publishJob.bind(directory),
      findJob: directory.findJob.bind(directory),
      announceUser: directory.announceUser.bind(directory),
    }
    this.#host = { self, runtime, log, nodes, grid, directory: jobDirectory, isClient: false } as unknown as Host
    const controlled = (): Job[] => [...machine.jobs.values()].filter((job) => this.#roleIn(job) === 'controller')
    const agent = {
      views: () => controlled().map((job) => this.#viewOf(job)),
      view: (id: string) => agent.views().find((view) => view.id === id),
      get leaderships() {
        return controlled().map(({ log: { name, epoch, replicas } }) => ({
          origin: name,
          epoch,
          delegation: { holders: replicas },
        }))
      },
    }
    this.publisher = new DirectoryPublisher(this.#host, agent as never)
  }

  stop(): void {
    this.publisher.stop()
    this.#ending.abort()
  }

  submitted(job: Job): void {
    this.publisher.submitted(this.#viewOf(job))
  }

  /** Finds a job's controller without the help of an earlier result. */
  async findController(jobId: string): Promise<PeerId> {
    return (await this.#newClient().resolve(jobId)).controller
  }

  async follow(jobId: string, listener: JobListener): Promise<void> {
    const { events } = this.#network
    const controllers = this.#newClient()
    const { controller } = await controllers.resolve(jobId)
    const hints: Pick<Events, 'subscribe'> = {
      subscribe: (key, options, onEvent) =>
        events.subscribe(key, options, (from, event) => {
          listener.onPushed(parseJobEvent(event).number)
          onEvent(from, event)
        }),
    }
    const agent = { answersFor: async () => false }
    const jobs = new RemoteJobs({ env: this.#env, hints, controllers, agent } as never)
    for await (const { number } of jobs.follow(jobId, controller, 1, this.#ending.signal)) listener.onDelivered(number)
  }

  #newClient(): ControllerClient {
    const client = new ControllerClient(this.#host, (jobId, ports) => this.#search(jobId, ports))
    client.events = async (controller, jobId, { from }) => {
      const { role, events } = await this.#call(controller, { jobId, from }, LOG_MS)
      if (role !== 'controller') throw new RoostError('JOB_NOT_FOUND', `the node does not control job ${jobId}`)
      return { events, isFull: events.length === PAGE_COUNT_MAX }
    }
    return client
  }

  #search(jobId: string, ports: SearchPorts): Promise<PeerId> {
    const context = {
      runtime: this.#network.runtime,
      sleep: (ms: number, woken?: Promise<void>) => this.#env.sleep(ms, woken),
      ask: async (peer: PeerId) => {
        const { role } = await this.#call(peer, { jobId }, ASK_MS)
        return role === 'none' ? { type: 'unknown' } : { type: 'has', isController: role === 'controller' }
      },
    }
    return findController(jobId, context as never, ports)
  }

  async #call(peer: PeerId, request: Request, timeoutMs: number): Promise<Reply> {
    return peer === this.#network.self ? this.#answer(request) : this.#env.call(peer, request, { timeoutMs })
  }

  #answer({ jobId, from }: Request): Reply {
    const job = this.#machine.jobs.get(jobId)
    const role = job ? this.#roleIn(job) : 'none'
    const isRead = job !== undefined && from !== undefined && role === 'controller'
    return { role, events: isRead ? job.events.slice(from - 1, from - 1 + PAGE_COUNT_MAX) : [] }
  }

  #roleIn({ log }: Job): Reply['role'] {
    const { self } = this.#network
    if (log.controller === self) return 'controller'
    return log.replicas.includes(self) ? 'replica' : 'none'
  }

  #viewOf({ id, log, submittedMs }: Job): JobView {
    const submittedAtMs = this.#startedMs + submittedMs
    return { id, owner: log.name, controller: log.name, state: 'running', submittedAtMs } as JobView
  }
}
