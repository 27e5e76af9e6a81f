import { Readable } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import type { Caller, JobCaller } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError, type Attributes, type Crypto, type PeerId } from '../../../overlay/index.ts'
import { listOutputs, openOutput, Patterns, readOutput, requireKept, type BackEnd } from '../../execution/index.ts'
import {
  elementReader,
  isJobId,
  JOB_ACTIONS,
  ownUnits,
  parseElementId,
  publicEvent,
  splitElement,
  submittedIdOf,
  unitIdOf,
  type Boards,
  type CheckStatement,
  type JobAction,
  type JobEvent,
  type JobId,
  type JobService,
  type JobView,
  type Size,
  type UnitId,
  type UnitWait,
} from '../../protocol/index.ts'
import type { DiskArchive, InputFiles } from '../../store/index.ts'
import {
  boundedJson,
  decodeStatement,
  eventStream,
  FILES_BYTES_MAX,
  filesSchema,
  filterJobs,
  formOf,
  hasEndedOnes,
  JOB_BYTES_MAX,
  jobSchema,
  jsonLines,
  ownJob,
  passedOn,
  publicJob,
  readForm,
  type Attachable,
  type AttemptQuery,
  type EventsQuery,
  type Growth,
  type Job,
  type JobList,
  type JobListQuery,
  type JobSummary,
  type OutputFiles,
  type OutputQuery,
  type Readers,
  type Reading,
  type SentEvent,
  type SentQuery,
  type Submitted,
} from '../http/index.ts'
import type { Controllers, JobsElsewhere } from '../peers/index.ts'
import type { ExecInput, ExecSessions } from './exec-sessions.ts'
import { copyInputs, submitJob } from './submission.ts'

/** Jobs in one list; there may be more, and these are the newest. */
const JOBS_LISTED_MAX = 1_000
/** Ids that are told of a prefix: more than one say that it is ambiguous. */
const KEPT_COUNT_MAX = 10

/** Who controls the jobs of this node may change while one is submitted: for so long it is tried again, with a pause. */
const HOLDER_MS_MAX = 60_000
const HOLDER_GAP_MS = 250
/** How long one who controls them may take to answer: it writes the job to several disks. */
const HOLDER_ASK_MS = 15_000
/** It changed hands at this very moment, or who controls them is gone, or says nothing. The same statement again is the same job. */
const AGAIN_CODES: ReadonlySet<string> = new Set([
  'CONTROLLER_SUPERSEDED',
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
  'CANCELLED',
])

const NO_MAIL = 'this node sends no mail: docs/configuration.md says how it does, under `plugins.aem.mail`'

export interface JobsDependencies {
  readonly self: PeerId
  readonly service: JobService
  readonly launcher: BackEnd
  readonly inputs: InputFiles
  readonly controllers: Controllers
  readonly boards: Boards
  readonly archive: DiskArchive
  readonly growth: Growth
  readonly check: CheckStatement
  readonly readers: Readers
  readonly crypto: Pick<Crypto, 'hash'>
  readonly elsewhere: JobsElsewhere
  readonly sessions: ExecSessions
  readonly sendsMail: boolean
  /** Whether files of volumes can be used from here. */
  readonly hasVolumes: boolean
}

/** One unit of a job: of its last attempt where none is given. */
export interface UnitAt {
  readonly index: number
  readonly attempt?: number | undefined
}

/** A request that may have to be asked elsewhere. */
export interface Asking extends Reading {
  readonly signal: AbortSignal
}

/**
 * What the routes do. A job is answered for by its controller: a node that is not it asks there, in the caller's place, and
 * a node that is asked by another asks nobody further, so that no request goes round.
 */
export class Jobs {
  readonly #dependencies: JobsDependencies

  constructor(dependencies: JobsDependencies) {
    this.#dependencies = dependencies
  }

  /** A job that is submitted here while another node controls this one's jobs is handed on to it. */
  async submit(request: Request, { caller, signal }: Asking): Promise<Submitted> {
    const { boards, self, controllers, sendsMail } = this.#dependencies
    const form = await readForm(request)
    const submitted = ({ id, description }: Pick<JobView, 'id'> & Partial<JobView>, home = self): Submitted => ({
      id,
      copies: boards.copiesOf(home),
      copiesWanted: boards.copiesWanted,
      ...(description?.notify?.mail !== undefined && !sendsMail && { lacks: NO_MAIL }),
    })
    if (caller.via === 'peer') {
      this.#requireHeld(caller.peer)
      const view = await submitJob(form, this.#dependencies)
      return submitted(view, view.controller)
    }
    const late = AbortSignal.timeout(HOLDER_MS_MAX)
    for (;;)
      try {
        const holder = await boards.ownHolder()
        if (holder === self) return submitted(await submitJob(form, this.#dependencies))
        const init = { method: 'POST', body: formOf(form) }
        const inTime = AbortSignal.any([signal, AbortSignal.timeout(HOLDER_ASK_MS)])
        const response = await controllers.ask(holder, '/jobs', { ...init, signal: inTime })
        return submitted((await boundedJson(response, JOB_BYTES_MAX)) as { id: JobId })
      } catch (thrown) {
        const { code, certain } = asRoostError(thrown)
        const isWorthAnother = AGAIN_CODES.has(code) || (code === 'GROUP_UNREACHABLE' && !certain)
        if (late.aborted || signal.aborted || !isWorthAnother) throw thrown
        await pause(HOLDER_GAP_MS, undefined, { signal })
      }
  }

  /** A home that asks whom it takes for the holder of its board may be wrong for a moment. */
  #requireHeld(home: PeerId | undefined): void {
    const { boards, service, self } = this.#dependencies
    if (home === undefined || !boards.holdersOf(home).includes(self)) return
    if (!service.tenures.some((tenure) => tenure.home === home))
      throw new RoostError('CONTROLLER_SUPERSEDED', `the jobs of ${home} are not controlled here any more`)
  }

  /** Keeps a copy of a job's input files, for a home whose board this node keeps. */
  async copy(request: Request, { caller }: Asking): Promise<void> {
    const { boards } = this.#dependencies
    const { statement, files } = await readForm(request)
    await copyInputs({ statement, files }, this.#dependencies, (home) => {
      if (caller.peer !== undefined && boards.mayGive(caller.peer, home)) return
      throw new RoostError('DENIED', `no copies of the jobs of ${home} are kept here`)
    })
  }

  async list(query: JobListQuery, { caller }: Asking): Promise<JobList> {
    const { service, controllers, archive, boards } = this.#dependencies
    await boards.takenUp()
    const logs = boards.statuses()
    const own = service.views().filter(filterJobs(query)).map(summaryOf)
    const isAsked = caller.via === 'peer'
    const nodes = isAsked ? [] : await controllers.of(query.user)
    const { answers, unreached } = await controllers.list(query, nodes)
    const jobs = [...own, ...answers.flatMap(({ list }) => list.jobs)].toSorted(
      (one, other) => other.submittedAtMs - one.submittedAtMs,
    )
    const mayBeArchived = !query.prefix && hasEndedOnes(query) && archive.lastEndMs >= (query.sinceMs ?? 0)
    return {
      jobs: jobs.slice(0, JOBS_LISTED_MAX),
      ...(isAsked ? { unreached, logs } : controllers.jobCoverage({ answers, unreached }, logs)),
      isWhole: jobs.length <= JOBS_LISTED_MAX && !mayBeArchived && answers.every(({ list }) => list.isWhole),
      ...(isAsked && query.prefix && { kept: await this.#kept(query.prefix) }),
    }
  }

  /** Jobs whose logs lie here, whoever controls them, if anybody does. */
  async #kept(prefix: string): Promise<JobId[]> {
    const { boards, archive } = this.#dependencies
    const ids = new Set([...boards.ids(prefix), ...(await archive.ids(prefix, KEPT_COUNT_MAX))])
    return [...ids].slice(0, KEPT_COUNT_MAX)
  }

  async show(prefix: string, asking: Asking): Promise<Job> {
    const { service, readers, boards } = this.#dependencies
    const place = await this.#place(prefix, asking)
    if (place.controller === undefined) {
      const view = await service.find(place.id)
      const job = readers.mayRead(view, asking) ? ownJob(view) : publicJob(view)
      return { ...job, copies: boards.copiesOf(view.controller) }
    }
    const response = await this.#dependencies.elsewhere.ask(place.id, `/jobs/${place.id}`, passedOn(asking))
    const job = jobSchema.parse(await boundedJson(response, JOB_BYTES_MAX))
    // What its owner signs next is about the job that is named here.
    if (job.id !== place.id)
      throw new RoostError('MESSAGE_MALFORMED', `asked about ${place.id}, a node told of another job`)
    return job
  }

  /** What its owner signed to have run. */
  async written(prefix: string, asking: Asking): Promise<Record<string, unknown>> {
    const { service, readers, elsewhere } = this.#dependencies
    const { id, controller } = await this.#place(prefix, asking)
    if (controller !== undefined) {
      const response = await elsewhere.ask(id, `/jobs/${id}/description`, passedOn(asking))
      return (await boundedJson(response, JOB_BYTES_MAX)) as Record<string, unknown>
    }
    readers.require(await service.find(id), asking)
    const [first] = await service.events(submittedIdOf(id), 1)
    const { body } = first as JobEvent & { readonly type: 'submitted' }
    return (body as { readonly description: Record<string, unknown> }).description
  }

  /** Of an element those that the log of its array has of it, numbered on their own. */
  async events(prefix: string, query: EventsQuery, asking: Asking): Promise<ReadableStream<Uint8Array>> {
    const place = await this.#place(prefix, asking)
    const element = parseElementId(place.id)?.element
    if (element === undefined) return jsonLines(await this.#events(place, query, asking), asking.signal)
    if (place.controller !== undefined) {
      const path = `/jobs/${place.id}/events?from=${query.from}&follow=${query.follow}`
      return bodyOf(await this.#dependencies.elsewhere.ask(place.id, path, { signal: asking.signal }))
    }
    await this.#dependencies.service.find(place.id)
    const events = await this.#events({ id: submittedIdOf(place.id) }, { ...query, from: 1 }, asking)
    return jsonLines((signal) => eventsOfElement(events(signal), element, query.from), asking.signal)
  }

  async #events(
    { id, controller }: Place,
    query: EventsQuery,
    asking: Asking,
  ): Promise<(signal: AbortSignal) => AsyncGenerator<JobEvent, void, void>> {
    const { service, growth, elsewhere, self } = this.#dependencies
    if (controller !== undefined) {
      if (!query.follow) return () => eachOf(elsewhere.events(id, query.from, asking.signal))
      // Asked once before the first byte, so that a controller that cannot be reached is told as such.
      await elsewhere.events(id, query.from, asking.signal)
      return (signal) => elsewhere.follow(id, controller, query.from, signal)
    }
    return async function* (signal) {
      let next = query.from
      try {
        const events = eventStream(id, (from) => service.events(id, from), growth, { ...query, signal })
        for await (const event of events) {
          next = event.number + 1
          yield publicEvent(event)
        }
      } catch (thrown) {
        // Another node controls it now.
        if (!query.follow || asking.caller.via === 'peer' || asRoostError(thrown).code !== 'JOB_NOT_FOUND') throw thrown
        yield* elsewhere.follow(id, self, next, signal)
      }
    }
  }

  /** What the owner of a job wants of it, signed. */
  async wish(what: JobAction, prefix: string, statement: Uint8Array, asking: Asking): Promise<Job> {
    const { service } = this.#dependencies
    const place = await this.#place(prefix, asking)
    if (place.controller === undefined && !service.view(submittedIdOf(place.id))) {
      const past = await service.find(place.id)
      if (!JOB_ACTIONS[what].isNoOpWhenArchived) throw new RoostError('CONFLICT', `job ${place.id} has ended`)
      return publicJob(past)
    }
    if (place.controller === undefined) return ownJob(await service.perform(what, place.id, decodeStatement(statement)))
    const response = await this.#dependencies.elsewhere.ask(place.id, `/jobs/${place.id}/${what}`, {
      method: 'POST',
      headers: { 'content-type': 'application/cbor' },
      body: statement as Uint8Array<ArrayBuffer>,
      signal: asking.signal,
    })
    return jobSchema.parse(await boundedJson(response, JOB_BYTES_MAX))
  }

  /** An event of a program to all who listen to its own job. */
  async send(event: SentEvent, { caller }: Asking): Promise<void> {
    await this.#dependencies.service.sendFrom(jobOf(caller).unit, event)
  }

  /** What a program says of itself. */
  measure(metrics: Attributes, { caller }: Asking): void {
    this.#dependencies.service.measured(jobOf(caller).unit, metrics)
  }

  /** Another size of its own job, for a program in it. */
  async resize(size: Size, { caller }: Asking): Promise<void> {
    await this.#dependencies.service.resizeFrom(jobOf(caller).unit, size)
  }

  /** What was sent to the caller's own job, under one of these names or any, until the job has ended or there were enough. */
  async sent({ from, name, count }: SentQuery, asking: Asking): Promise<ReadableStream<Uint8Array>> {
    const place = await this.#place(jobOf(asking.caller).id, asking)
    const element = parseElementId(place.id)?.element
    const query = { from: element === undefined ? from : 1, follow: true }
    const events = await this.#events({ ...place, id: submittedIdOf(place.id) }, query, asking)
    const own = (signal: AbortSignal): AsyncIterable<JobEvent> =>
      element === undefined ? events(signal) : eventsOfElement(events(signal), element, from)
    return jsonLines((signal) => sentIn(own(signal), { names: name?.split(','), count }), asking.signal)
  }

  /** Only for nodes that run a unit of the job: what the user gave is nobody else's. */
  async input(id: JobId, name: string, { caller }: Asking): Promise<ReadableStream<Uint8Array>> {
    const { service, inputs, boards } = this.#dependencies
    const view = service.view(id) ?? boards.view(id)
    if (view === undefined) throw new RoostError('JOB_NOT_FOUND', `this node does not control a job ${id}`)
    const isOurs = caller.via === 'peer' && view.units.some((unit) => unit.node === caller.peer)
    if (!isOurs) throw new RoostError('DENIED', 'input files are for the nodes that run the job')
    const input = view.inputs.find((file) => file.name === name)
    if (input === undefined)
      throw new RoostError('RECORD_NOT_FOUND', `the job has no input file ${JSON.stringify(name)}`)
    return inputs.read(submittedIdOf(id), input)
  }

  async output(prefix: string, index: number, query: OutputQuery, asking: Asking): Promise<ReadableStream<Uint8Array>> {
    const path = `/output?stream=${query.stream}&from=${query.from}&follow=${query.follow}`
    const at = { index, attempt: query.attempt }
    return this.#atUnit(prefix, at, asking, { path }, (unitId) => this.unitOutput(unitId, query, asking))
  }

  async files(prefix: string, index: number, { attempt }: AttemptQuery, asking: Asking): Promise<OutputFiles> {
    const job = await this.show(prefix, asking)
    const stream = await this.#atUnitOf(job, { index, attempt }, asking, { path: '/files' }, async (unitId) =>
      bodyOf(Response.json(await this.unitFiles(unitId, asking))),
    )
    const { files, ...listing } = filesSchema.parse(await boundedJson(new Response(stream), FILES_BYTES_MAX))
    // They are written into a directory of the owner's: the unit's node does not choose under which names.
    const patterns = Patterns.of(job.description?.stage.out ?? [])
    return { files: files.filter(({ name }) => patterns.matches(name)), ...listing }
  }

  async file(prefix: string, at: UnitAt, name: string, asking: Asking): Promise<ReadableStream<Uint8Array>> {
    const path = `/files/${encodeURIComponent(name)}`
    return this.#atUnit(prefix, at, asking, { path }, (unitId) => this.unitFile(unitId, name, asking))
  }

  /** Begins a program beside those of a unit; what is said to it goes the same way. */
  async exec(
    prefix: string,
    index: number,
    statement: Uint8Array,
    asking: Asking,
  ): Promise<ReadableStream<Uint8Array>> {
    const body = statement as Uint8Array<ArrayBuffer>
    const init = { method: 'POST', headers: { 'content-type': 'application/cbor' }, body }
    const here = async (unitId: UnitId): Promise<ReadableStream<Uint8Array>> => this.unitExec(unitId, statement, asking)
    return this.#atUnit(prefix, { index }, asking, { path: '/sessions', init }, here)
  }

  async tellExec(prefix: string, index: number, session: string, input: ExecInput, asking: Asking): Promise<void> {
    const body = JSON.stringify(input)
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body }
    const here = async (): Promise<ReadableStream<Uint8Array>> => {
      await this.unitTellExec(session, input)
      return new Blob([]).stream()
    }
    const answer = await this.#atUnit(prefix, { index }, asking, { path: `/sessions/${session}`, init }, here)
    await answer.cancel()
  }

  /** These are of units that this very node ran. */
  unitExec(unitId: UnitId, statement: Uint8Array, { caller }: Asking): ReadableStream<Uint8Array> {
    return this.#dependencies.sessions.open(unitId, decodeStatement(statement), caller)
  }

  async unitTellExec(session: string, input: ExecInput): Promise<void> {
    await this.#dependencies.sessions.tell(session, input)
  }

  /** Who is elsewhere has no business with the processes of this machine. */
  attachable(pid: number, { caller }: Asking): Attachable {
    if (caller.via === 'peer') throw new RoostError('DENIED', 'a process is attached by who is at its machine')
    return this.#dependencies.launcher.attachable(pid)
  }

  async unitWait(unitId: UnitId, asking: Asking): Promise<UnitWait | undefined> {
    this.#requireReader(unitId, { ...asking, isPassedOn: true })
    return this.#dependencies.launcher.waitOf(unitId)
  }

  async unitOutput(unitId: UnitId, query: OutputQuery, asking: Asking): Promise<ReadableStream<Uint8Array>> {
    const { launcher } = this.#dependencies
    const { signal } = asking
    this.#requireReader(unitId, asking)
    const file = launcher.directoryOf(unitId).stream(query.stream)
    await requireKept(file, query.from)
    return readOutput(file, {
      from: query.from,
      signal,
      ...(query.follow && { untilEnded: launcher.whenEnded(unitId) }),
    })
  }

  async unitFiles(unitId: UnitId, asking: Asking): Promise<OutputFiles> {
    const { launcher } = this.#dependencies
    this.#requireReader(unitId, asking)
    return listOutputs(launcher.directoryOf(unitId).work, launcher.orderOf(unitId)?.outputs ?? [])
  }

  async unitFile(unitId: UnitId, name: string, asking: Asking): Promise<ReadableStream<Uint8Array>> {
    const { launcher } = this.#dependencies
    this.#requireReader(unitId, asking)
    const outputs = launcher.orderOf(unitId)?.outputs ?? []
    const handle = await openOutput(launcher.directoryOf(unitId).work, outputs, name)
    return Readable.toWeb(handle.createReadStream()) as ReadableStream<Uint8Array>
  }

  /** What a unit has left here is its owner's; one that has left nothing is `UNIT_NOT_FOUND`. */
  #requireReader(unitId: UnitId, asking: Asking): void {
    const { launcher, readers } = this.#dependencies
    const order = launcher.orderOf(unitId)
    if (order !== undefined) readers.require({ id: order.jobId, owner: order.owner }, asking)
    else launcher.directoryOf(unitId)
  }

  async #place(text: string, { caller }: Asking): Promise<Place> {
    const { submitted, element } = splitElement(text)
    const { id, ...where } = await this.#placeSubmitted(submitted, caller)
    return { id: `${id}${element}`, ...where }
  }

  async #placeSubmitted(prefix: string, caller: Caller): Promise<Place> {
    const { service, controllers, boards } = this.#dependencies
    await boards.takenUp()
    try {
      return { id: service.resolve(prefix) }
    } catch (thrown) {
      if (!(thrown instanceof RoostError) || thrown.code !== 'JOB_NOT_FOUND') throw thrown
      const text = prefix.toLowerCase()
      if (isJobId(text) && (await service.answersFor(text))) return { id: text }
      if (caller.via === 'peer' || text === '') throw thrown
      const [id, other] = boards.ids(text)
      if (id !== undefined && other === undefined) return controllers.resolve(id)
      return controllers.resolve(text, isJobId(text) ? [] : await this.#kept(text))
    }
  }

  async #atUnit(
    prefix: string,
    at: UnitAt,
    asking: Asking,
    there: Elsewhere,
    here: Here,
  ): Promise<ReadableStream<Uint8Array>> {
    return this.#atUnitOf(await this.show(prefix, asking), at, asking, there, here)
  }

  async #atUnitOf(
    job: Job,
    { index, attempt }: UnitAt,
    asking: Asking,
    there: Elsewhere,
    here: Here,
  ): Promise<ReadableStream<Uint8Array>> {
    const unit = job.units[index]
    if (unit === undefined)
      throw new RoostError(
        'UNIT_NOT_FOUND',
        `job ${job.id} has ${job.units.length} units, and none with index ${index}`,
      )
    if (attempt !== undefined && attempt !== unit.attempt) {
      const node = await this.#nodeIn(job, { index, attempt }, asking.signal)
      return this.#atNode(node, unitIdOf(job.id, attempt, index), asking, there, here)
    }
    if (unit.node === undefined || unit.unitId === undefined)
      throw new RoostError('CONFLICT', `unit ${index} has not started: ${unit.reason}`, {
        hint: '`roost show JOB` says what it waits for',
      })
    return this.#atNode(unit.node, unit.unitId, asking, there, here)
  }

  async #atNode(
    node: PeerId,
    unitId: UnitId,
    asking: Asking,
    there: Elsewhere,
    here: Here,
  ): Promise<ReadableStream<Uint8Array>> {
    const { self, controllers } = this.#dependencies
    if (node === self) return here(unitId)
    // It would come there as if its owner had asked here.
    if (asking.caller.via === 'peer') throw new RoostError('DENIED', `a node asks about unit ${unitId} where it is`)
    const { path, init } = there
    return bodyOf(await controllers.ask(node, `/units/${unitId}${path}`, { ...passedOn(asking), ...init }))
  }

  /** Where a unit was in an earlier attempt, as the job's log has it. */
  async #nodeIn({ id }: Job, { index, attempt }: Required<UnitAt>, signal: AbortSignal): Promise<PeerId> {
    const element = parseElementId(id)?.element
    const read = element === undefined ? (event: JobEvent) => [event] : elementReader(element)
    const nodes: PeerId[] = []
    for (let from = 1; ;) {
      const events = await this.#dependencies.elsewhere.events(submittedIdOf(id), from, signal)
      for (const event of events.flatMap(read))
        if ((event.type === 'matched' || event.type === 'joining') && event.attempt === attempt)
          nodes.push(...event.nodes)
      const node = nodes[index]
      if (node !== undefined) return node
      if (events.length === 0) throw new RoostError('UNIT_NOT_FOUND', `job ${id} has no attempt ${attempt}`)
      from = events.at(-1)!.number + 1
    }
  }
}

/** What the node of a unit is asked, behind the unit's own path. */
interface Elsewhere {
  readonly path: string
  readonly init?: RequestInit
}

/** The same where that is this node. */
type Here = (unitId: UnitId) => Promise<ReadableStream<Uint8Array>>

/** The unit that asks by its socket. */
function jobOf({ job }: Caller): JobCaller {
  if (job) return job
  throw new RoostError('DENIED', 'this is for programs in a job', {
    hint: '`roost event`, `roost events -f` and `roost resize` are for everybody else',
  })
}

/** Which job, and who controls it where it is not this node. */
interface Place {
  readonly id: JobId
  readonly controller?: PeerId
}

function summaryOf(view: JobView): JobSummary {
  const { id, owner, state, reason, controller, description, array, reserved } = view
  const { submittedAtMs, startedAtMs, endedAtMs, exitCode } = view
  return {
    id,
    name: description.name,
    labels: { ...description.labels },
    owner,
    state,
    reason,
    controller,
    unitsCount: array ? array.indexes.length * description.nodes : ownUnits(view).length,
    ...(reserved && { reserved: { ...reserved } }),
    submittedAtMs,
    ...(startedAtMs !== undefined && { startedAtMs }),
    ...(endedAtMs !== undefined && { endedAtMs }),
    ...(exitCode !== undefined && { exitCode }),
  }
}

async function* eventsOfElement(
  events: AsyncIterable<JobEvent>,
  element: number,
  from: number,
): AsyncGenerator<JobEvent, void, void> {
  const read = elementReader(element)
  for await (const entry of events)
    for (const event of read(entry)) {
      if (event.number >= from) yield event
      if (event.type === 'ended') return
    }
}

async function* sentIn(
  events: AsyncIterable<JobEvent>,
  { names, count }: { readonly names: readonly string[] | undefined; readonly count: number },
): AsyncGenerator<JobEvent, void, void> {
  let left = count
  for await (const event of events) {
    if (event.type !== 'sent' || names?.includes(event.name) === false) continue
    yield event
    if (--left === 0) return
  }
}

async function* eachOf(events: Promise<readonly JobEvent[]>): AsyncGenerator<JobEvent, void, void> {
  yield* await events
}

function bodyOf(response: Response): ReadableStream<Uint8Array> {
  return response.body ?? new Blob([]).stream()
}
