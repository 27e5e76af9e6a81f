import { mkdirSync, realpathSync } from 'node:fs'
import { join } from 'node:path'
import { journalOf, selectJobFiles } from '../../../../aem/client/folder/job-files.ts'
import { writeProvenance } from '../../../../aem/client/folder/fetched-files.ts'
import { fetchResults } from '../../../../aem/commands/results/fetch.ts'
import { FetchReport } from '../../../../aem/commands/results/report.ts'
import { requireSameBranch } from '../../../../aem/commands/results/submit-directory.ts'
import { recordRerun } from '../../../../aem/commands/runs.ts'
import { chunksOf, decodeManifest, type Chunking } from '../../../../aem/data/folders/index.ts'
import { HashCache, LocalSnapshot, repositoryOf } from '../../../../aem/data/folders/scan/index.ts'
import { encodeFiles, sha256Of, type FileRequest, type ListRequest } from '../../../../aem/data/results/index.ts'
import { WorkingCopy } from '../../../../aem/execution/folders/working-copy.ts'
import { recordBaseline, SandboxResults, Selector } from '../../../../aem/execution/results/index.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import { inheritResults } from '../../../../aem/service/results/inherited-results.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const NODE = '12D3KooWJWoaqZhDaoEFshF7Rh1bpY9ohihFhzcW6d69Lr2NASuq'

export interface Job {
  readonly id: string
  readonly after: readonly string[]
  readonly snapshot: string
  /** By the clock of the job log's leader. */
  readonly submittedAtMs: number
  /** The sandbox of each element, or of the only unit. */
  readonly sandboxes: readonly string[]
  readonly sandbox: string
  /** What the worker said while it applied earlier results. */
  readonly warnings: readonly string[]
  hasEnded: boolean
}

/** A user's folder and the jobs that are sent from it. It runs the code of the client and of the worker, without daemons. */
export class Project {
  /** The state of every job. */
  state = 'done'
  /** The labels of every job. */
  labels: Record<string, string> = {}
  readonly root = realpathSync(temporaryDirectory())
  readonly folder = join(this.root, 'folder')
  readonly stateDir = join(this.root, 'state')
  /** What the commands have printed. */
  readonly notes: string[] = []
  readonly #jobs = new Map<string, Job>()
  readonly #directories = new Map<string, UnitDirectory>()
  #submittedCount = 0
  readonly #context = {
    stateDir: this.stateDir,
    signal: new AbortController().signal,
    output: { progress: (text: string) => this.notes.push(text), line() {} },
    sign: async () => ({}),
    node: async () => NODE,
    fetch: async (url: string, { body }: { body?: string } = {}) => {
      if (body === undefined) return Response.json({ state: this.state, units: [], labels: this.labels })
      const chunks = url.endsWith('/list') ? this.#lines(JSON.parse(body)) : this.#read(JSON.parse(body))
      return new Response(ReadableStream.from(chunks))
    },
  } as never

  constructor() {
    mkdirSync(this.folder)
  }

  /** Sends the folder, and prepares the sandboxes. The caller then writes to them. */
  async submit({
    after = [] as readonly Job[],
    startsFrom = undefined as readonly Job[] | undefined,
    elementsCount = 0,
    named = [] as string[],
    chunking = 'fixed' as Chunking,
    submittedAtMs = 0,
    repeats = [] as readonly Job[],
  } = {}): Promise<Job> {
    const id = String(this.#submittedCount++).padEnd(26, 'a')
    const results = [...new Set(after.flatMap((job) => [...job.after, job.id]))]
    const description = { stage: { here: true, in: named, results } } as never
    const replaces = repeats.map((run) => run.id)
    const job = { description, directory: this.folder, sentResults: new Set(), replaces } as never
    if (replaces[0]) recordRerun(this.#context, id, { id: replaces[0], isPartial: false })
    const [cache, journal] = [new HashCache(undefined, ''), journalOf(this.#context, job)!]
    for (const { id: parent, snapshot } of after)
      journal.recordReadTime(parent, journal.uploadOf(snapshot) ?? { readAtMs: 0 })
    const selection = await selectJobFiles(this.#context, job, [{ name: '.', file: this.folder }], { cache, journal })
    using provenance = await writeProvenance(this.#context, journal, description, selection)
    const local = new LocalSnapshot(cache, { chunking })
    const entries = [...selection.entries, ...(provenance ? [provenance.entry] : [])]
    const snapshot = `${(await local.take({ ...selection, entries })).sha256}${id}`
    journal.recordUpload(snapshot, {
      readAtMs: Date.now(),
      undone: selection.undone,
      head: repositoryOf(this.folder).readHead(),
    })
    const manifest = await decodeManifest(
      [Buffer.from(local.entries.map((one) => `${JSON.stringify(one)}\n`).join(''))],
      2,
    )
    const sizes = new Map(local.entries.flatMap((entry) => (entry.type === 'file' ? chunkSizesOf(entry) : [])))
    const [sandboxes, warnings] = [[] as string[], [] as string[]]
    for (const unitId of unitIdsOf(id, elementsCount)) {
      const directory = new UnitDirectory(join(this.root, unitId))
      mkdirSync(directory.work, { recursive: true })
      const read = (sha256: string) => local.read({ sha256, bytes: sizes.get(sha256)! })
      const copy = await WorkingCopy.checkOut(directory.work, manifest, { read, keepsFutureTimes: results.length > 0 })
      if (results.length > 0)
        warnings.push(...(await this.#inherit(startsFrom?.map((one) => one.id) ?? results, directory)))
      await recordBaseline(directory, (name) => copy.contentOf(name))
      this.#directories.set(unitId, directory)
      sandboxes.push(directory.work)
    }
    const submitted = {
      id,
      after: results,
      snapshot,
      submittedAtMs,
      sandboxes,
      sandbox: sandboxes[0]!,
      warnings,
      hasEnded: true,
    }
    this.#jobs.set(id, submitted)
    return submitted
  }

  /** Merges a job's results into the folder, after those that it built on. Returns the command's error, if there is one. */
  async fetch(job: Job, { force = false, to = this.folder } = {}): Promise<string | undefined> {
    const report = new FetchReport((this.#context as any).output, { printsPaths: false })
    const journal = journalOf(this.#context, { description: { stage: { here: true } }, directory: to } as never)!
    try {
      if (!force) requireSameBranch(this.#context, this.#planOf(job.id), to)
      for (const id of [...job.after.filter((earlier) => !journal.hasFetched(earlier)), job.id])
        await fetchResults(this.#context, this.#planOf(id), { to, force }, report)
      report.throwIfIncomplete()
      return undefined
    } catch (thrown) {
      if ((thrown as { code?: string }).code !== 'CONFLICT') throw thrown
      return (thrown as Error).message
    }
  }

  /** Makes the grid lose a job. */
  forget({ id }: Job): void {
    this.#jobs.delete(id)
  }

  #planOf(id: string): never {
    const { after, snapshot, hasEnded } = this.#jobs.get(id)!
    const units = this.#unitsOf(id)
    const folder = { directory: this.folder, snapshot, isLocal: true, isShared: false }
    return { id, after, hasEnded, units, unitsCount: 1, submittedAtMs: 0, isArray: units.length > 1, folder } as never
  }

  #unitsOf(id: string) {
    const { sandboxes, hasEnded: hasExited } = this.#jobs.get(id)!
    const isArray = sandboxes.length > 1
    return unitIdsOf(id, isArray ? sandboxes.length : 0).map((unitId, at) => ({
      unitId,
      element: isArray ? at + 1 : undefined,
      index: 0,
      node: NODE,
      hasExited,
    }))
  }

  #inherit(earlierJobs: readonly string[], directory: UnitDirectory): Promise<string[]> {
    const plans = {
      outlineOf: async (id: string) => ({
        name: id,
        labels: this.labels,
        submittedAtMs: this.#jobs.get(id)?.submittedAtMs ?? 0,
      }),
      unitsOf: async (id: string) => this.#unitsOf(id),
    }
    const router = {
      list: (request: ListRequest) => this.#list(request),
      read: async (request: FileRequest) => this.#read(request),
    }
    const order = { statement: {}, folder: { here: true }, earlierJobs } as never
    return inheritResults({ plans, router } as never, order, directory, new AbortController().signal)
  }

  #resultsOf(unitId: string): SandboxResults {
    return new SandboxResults({ outputs: [], folder: { here: true } } as never, this.#directories.get(unitId)!)
  }

  async *#list(request: ListRequest) {
    const selector = new Selector(request)
    for (const unitId of request.unitIds) {
      const results = this.#resultsOf(unitId)
      for (const found of await selector.select(await results.entries(selector))) {
        const isHashed = found.type === 'file' && request.hashes
        const entry = isHashed ? { ...found, sha256: await sha256Of(results.read(found.name, found.bytes)) } : found
        yield { type: 'entry', unitId, entry }
      }
      yield { type: 'end', unitId, replica: NODE }
    }
  }

  async *#lines(request: ListRequest) {
    for await (const line of this.#list(request)) yield Buffer.from(`${JSON.stringify(line)}\n`)
  }

  #read({ files }: FileRequest): AsyncIterable<Uint8Array> {
    return encodeFiles(files, ({ unitId, name, bytes }) => this.#resultsOf(unitId).read(name, bytes))
  }
}

function unitIdsOf(id: string, elementsCount: number): string[] {
  return elementsCount === 0 ? [`${id}.1.0`] : Array.from({ length: elementsCount }, (_, at) => `${id}_${at + 1}.1.0`)
}

function chunkSizesOf(entry: Parameters<typeof chunksOf>[0]): [string, number][] {
  return chunksOf(entry).map(({ sha256, bytes }) => [sha256, bytes])
}
