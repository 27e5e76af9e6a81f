import { hash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, readdir, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { encode } from 'cborg'
import { Hono } from 'hono'
import type { Host, RouteBindings, Routes } from '../../overlay/contract/index.ts'
import { RoostError, shape, type Service } from '../../overlay/index.ts'
import { FILE_URL, readSubmission, stagingUrlsOf, SUBMIT_ACTION, VerifiedSubmission } from '../protocol/index.ts'
import type { JobDescription, JobId, JobReply, JobRequest, SealCipher } from '../protocol/index.ts'
import { JOB_RETENTION } from '../store/index.ts'
import { auditedCheck } from './auditing.ts'
import { packChunks, readChunkMessage } from './folders/index.ts'
import {
  boundedJson,
  checkWith,
  decodeStatement,
  formOf,
  JOB_BYTES_MAX,
  openSent,
  originOf,
  readForm,
  submittedSchema,
  type Submitted,
} from './http/index.ts'
import type { ControllerClient } from './peers/index.ts'

/**
 * The job plugin's behaviour on a client. Jobs are signed for a gateway and forwarded there with their files, so that
 * nothing about them depends on this machine. Reading and controlling jobs works as on any node.
 */
export class ClientJobs implements Service<JobRequest, JobReply> {
  readonly #host: Host
  readonly #controllers: Pick<ControllerClient, 'ask'>
  readonly #cipher: SealCipher
  /** Holds an empty file for each job that was sent with its folder. */
  readonly #receipts: string

  constructor(host: Host, controllers: Pick<ControllerClient, 'ask'>, cipher: SealCipher) {
    this.#cipher = cipher
    this.#host = host
    this.#controllers = controllers
    this.#receipts = join(host.dataDir, 'receipts')
    this.#removeOldReceipts().catch((error: unknown) => host.log.warn({ error }, 'failed to remove old receipts'))
  }

  /** Refuses every request of the job protocol, so that no peer can place a unit here. */
  answer(): never {
    throw new RoostError('DENIED', 'this machine is a client, which runs no jobs')
  }

  /** Replaces the routes that would store a job or a folder on this machine. */
  forwarding(routes: Routes): Routes {
    const app = new Hono<RouteBindings>()
    app.post('/jobs', async (context) => context.json(await this.#submit(context.req.raw)))
    for (const path of ['/folders/missing', '/folders/chunks', '/folders/replicate'])
      app.post(path, (context) => this.#sendFolder(path, context.req.raw))
    return { ...routes, app: app.route('/', routes.app) }
  }

  /** Returns whether a job was submitted from this directory on this machine. */
  wasSentFrom(jobId: JobId, directory: string | undefined): boolean {
    return existsSync(this.#receiptOf(jobId, directory))
  }

  async #submit(request: Request): Promise<Submitted> {
    const form = await readForm(request)
    const check = auditedCheck(checkWith(this.#host), this.#host.audit)
    const { body } = VerifiedSubmission.verify(form.statement, check)
    const { description, controller } = readSubmission(openSent(body, form.keys, this.#cipher))
    requireIndependent(description)
    const path = `/jobs${new URL(request.url).search}`
    const response = await this.#send(controller, path, { body: formOf(form, form.keys), signal: request.signal })
    const submitted = submittedSchema.parse(await boundedJson(response, JOB_BYTES_MAX))
    this.#host.audit?.describe(SUBMIT_ACTION, { object: submitted.id })
    if (description.stage.here)
      await mkdir(this.#receipts, { recursive: true })
        .then(() => writeFile(this.#receiptOf(submitted.id, description.stage.directory), ''))
        .catch((error: unknown) => this.#host.log.warn({ error }, "failed to record a job's directory"))
    return { ...submitted, gateway: this.#host.nodes.get(controller)?.name ?? controller }
  }

  async #sendFolder(path: string, request: Request): Promise<Response> {
    const { statement, chunks } = await readChunkMessage(request)
    const gateway = shape.peerId(statement && originOf(decodeStatement(statement)), 'statement.controller')
    const body = encode({ statement, ...(await packChunks(chunks)) }) as Uint8Array<ArrayBuffer>
    const response = await this.#send(gateway, path, { body, signal: request.signal })
    return new Response(response.body, { headers: { 'content-type': 'application/json' } })
  }

  #send(gateway: string, path: string, init: RequestInit): Promise<Response> {
    if (gateway !== this.#host.self) return this.#controllers.ask(gateway, path, { ...init, method: 'POST' })
    throw new RoostError('USAGE', 'this machine is a client, which cannot control jobs', {
      hint: 'set `controller` to the node that GET /gateway returns',
    })
  }

  #receiptOf(jobId: JobId, directory: string | undefined): string {
    return join(this.#receipts, hash('sha256', JSON.stringify([jobId, directory])))
  }

  async #removeOldReceipts(): Promise<void> {
    for (const name of existsSync(this.#receipts) ? await readdir(this.#receipts) : []) {
      const path = join(this.#receipts, name)
      if (this.#host.runtime.wallMs - (await stat(path)).mtimeMs > JOB_RETENTION.ageMaxMs) await rm(path)
    }
  }
}

/** Rejects `file:` URLs, which would refer to the gateway's disk instead of this machine's. */
function requireIndependent(description: JobDescription): void {
  const url = stagingUrlsOf(description).find((one) => FILE_URL.test(one))
  if (url !== undefined)
    throw new RoostError(
      'JOB_FIELD_UNSUPPORTED',
      `stage: a job cannot reach ${url}, because this machine is a client`,
      {
        hint: 'send files with `stage.in`, and fetch results with `roost get`; or use a volume',
      },
    )
}
