import type { Host, SignedStatement } from '../../../overlay/contract/index.ts'
import { RoostError, type Plain } from '../../../overlay/index.ts'
import { isSha256, SEND_FOLDER_ACTION } from '../../data/folders/index.ts'
import { readDescription, type JobAgent, type SealCipher, type UnitOrder } from '../../protocol/index.ts'
import { readChunkMessage, sendSnapshot, type FolderService } from '../folders/index.ts'
import { repeatAtNextLeader, type ControllerClient } from '../peers/index.ts'
import { bodyOf, decodeStatement, encodeStatement, readForm } from '../http/index.ts'
import { sealChild } from './child-request.ts'

/** How long a request waits for a controller. Workflow engines give up on a job at the first error. */
const CONTROLLER_WAIT_MS = 120_000
const WATCH_MS = 500
const BODY_BYTES_MAX = 8 * 1024 * 1024
/** The headers that travel between a unit and its controller. */
const HEADERS = ['content-type', 'accept', 'last-event-id']

interface Dependencies {
  readonly host: Pick<Host, 'grid' | 'trust'>
  readonly agent: Pick<JobAgent, 'controllerFor' | 'keys'>
  readonly sealCipher: SealCipher
  readonly controllers: Pick<ControllerClient, 'ask'>
  readonly folders: Pick<FolderService, 'store'>
}

/** Sends one request to the controller that was chosen for an attempt. */
type Ask = (path: string, init: RequestInit) => Promise<Response>

/**
 * Answers the further requests that the socket of a job with `children` takes. Its controller decides what is allowed.
 *
 * Control can move between any two requests, so no request relies on what an earlier one left at a controller. A child's
 * folder is uploaded to this node, which lasts as long as the parent. It then goes to a controller together with the
 * submission, which also carries the input files and secrets.
 */
export class ParentSocket {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** Returns undefined for a request that is left to the routes that every job has. */
  async answer(order: UnitOrder, request: Request): Promise<Response | undefined> {
    const { grid, trust } = this.#dependencies.host
    const { pathname, search } = new URL(request.url)
    const route = `${request.method} ${pathname}`
    if (route === 'POST /aem/folders/missing' || route === 'POST /aem/folders/chunks')
      return this.#receiveFolder(order, request, pathname.endsWith('/missing'))
    // The submission itself copies the folder. It has no signature that could expire meanwhile.
    if (route === 'POST /aem/folders/replicate') return Response.json({ isComplete: true, sentBytes: 0, totalBytes: 0 })
    if (/^\/aem\/(jobs|folders|offers|limits|mappings|queues|why)(\/|$)/.test(pathname))
      return this.#forward(order, pathname.slice('/aem'.length) + search, request)
    if (route === 'GET /nodes')
      return Response.json({
        nodes: (await grid.census()).nodes.map(({ id, name, state, attributes }) => ({ id, name, state, attributes })),
      })
    const { name = '', groups = [] } = trust.members?.get(order.owner) ?? {}
    if (route === 'GET /members' || route === 'GET /vo/members')
      return Response.json({ members: [{ id: order.owner, name, groups }] })
    if (route === `GET /vo/members/${encodeURIComponent(name)}`) return Response.json({ id: order.owner, name })
    if (/^\/jobs(\/|$)/.test(pathname))
      throw new RoostError('DENIED', '/v1/jobs is not served on $ROOST_SOCKET', {
        hint: 'run `eval "$(roost serve api env)"` in the job, and use $ROOST_API_SOCKET',
      })
    return undefined
  }

  async #receiveFolder({ owner }: UnitOrder, request: Request, listsMissing: boolean): Promise<Response> {
    const { store } = this.#dependencies.folders
    const { statement = new Uint8Array(), chunks } = await readChunkMessage(request)
    const { sha256 } = bodyIn(decodeStatement(statement))
    if (!isSha256(sha256)) throw new RoostError('MESSAGE_MALFORMED', 'the request does not name a snapshot')
    await store.write({ owner, sha256 }, chunks)
    return Response.json(listsMissing ? await store.missing({ owner, sha256 }) : {})
  }

  /** Gives a controller the folder that a submission names. If it was not uploaded here, the controller may have it. */
  async #sendFolderOf({ owner }: UnitOrder, statement: Plain, ask: Ask): Promise<void> {
    const { store } = this.#dependencies.folders
    const { sha256 } = readDescription(bodyIn(statement)['description']).stage.snapshot ?? {}
    if (!isSha256(sha256) || (await store.missing({ owner, sha256 })).chunks.length > 0) return
    const unsigned = statement as unknown as SignedStatement
    const request = { ...unsigned, statement: { ...unsigned.statement, action: SEND_FOLDER_ACTION, body: { sha256 } } }
    await sendSnapshot({ store, name: { owner, sha256 } }, encodeStatement(request), ask)
  }

  async #forward(order: UnitOrder, path: string, request: Request): Promise<Response> {
    const { agent, controllers } = this.#dependencies
    const { method } = request
    const isSubmission = method === 'POST' && new URL(request.url).pathname === '/aem/jobs'
    const sent = { method: 'POST', headers: relayedHeaders(request), body: await readBody(request) }
    const form = isSubmission ? await readForm(new Request('http://roost', sent)) : undefined
    const init = form ? { method: 'POST', body: await sealChild(form, order, this.#dependencies) } : sent
    const attempt = async (): Promise<Response> => {
      const controller = agent.controllerFor(order)
      // A controller that has fallen asleep neither answers nor closes the connection.
      const replaced = new AbortController()
      const watch = setInterval(() => {
        if (agent.controllerFor(order) !== controller) replaced.abort()
      }, WATCH_MS)
      let following: Promise<void> | undefined
      try {
        const signal = AbortSignal.any([request.signal, replaced.signal])
        const ask: Ask = (route, content) => {
          const url = `/units/${order.unitId}/children?${new URLSearchParams({ method, path: route })}`
          return controllers.ask(controller, url, { ...content, signal })
        }
        if (form) await this.#sendFolderOf(order, form.statement, ask)
        const response = await ask(path, init)
        const status = Number(response.headers.get(STATUS_HEADER) ?? response.status)
        const head = { status, headers: relayedHeaders(response) }
        if (!path.includes('follow=true')) return new Response(response.body, head)
        // The client sees the stream break, and resumes it at the next controller.
        const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>()
        following = bodyOf(response).pipeTo(writable, { signal })
        return new Response(readable, head)
      } finally {
        void Promise.allSettled([following]).then(() => clearInterval(watch))
      }
    }
    return repeatAtNextLeader(attempt, {
      signal: request.signal,
      waitMs: CONTROLLER_WAIT_MS,
      alsoCodes: ['GROUP_UNREACHABLE', 'BUSY'],
    })
  }
}

/** Carries the status of a read. It may fail because a child's node is down, which is no reason to wait for a controller. */
export const STATUS_HEADER = 'roost-child-status'

export function relayedHeaders({ headers }: Request | Response): Record<string, string> {
  return Object.fromEntries([...headers].filter(([name]) => HEADERS.includes(name)))
}

/** Returns the body of a job's unsigned request. */
export function bodyIn(request: Plain): Record<string, Plain> {
  return { ...((request as unknown as SignedStatement).statement.body as Record<string, Plain>) }
}

async function readBody({ body }: Request): Promise<Uint8Array<ArrayBuffer>> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const part of body ?? []) {
    bytes += part.length
    if (bytes > BODY_BYTES_MAX)
      throw new RoostError('MESSAGE_TOO_LARGE', `the request body exceeds the limit of ${BODY_BYTES_MAX} bytes`)
    parts.push(part)
  }
  return Buffer.concat(parts)
}
