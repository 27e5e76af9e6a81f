import { z } from '@hono/zod-openapi'
import { boundedJson } from '../../../lib/http/index.ts'
import type { Host } from '../../../overlay/contract/index.ts'
import { asRoostError, errorFromRecord, RoostError, type PeerId } from '../../../overlay/index.ts'
import { nodeName, type ArchiveEntry, type VolumeSession } from '../../protocol/index.ts'
import { STATEMENT_HEADER } from '../members.ts'
import { transferSchema, type TransferReport } from '../transfers/index.ts'
import { RECALLED_COUNT_MAX, type NewArchiving, type NewRecall, type Recalls } from './schemas.ts'

const ASK_MS = 60_000
const REPLY_BYTES_MAX = 1_048_576

const transfersSchema = z.object({ transfers: z.array(transferSchema) })

interface RecallOptions {
  readonly isRepeated?: boolean
  /** Limits the recall to some paths below the given one. */
  readonly only?: readonly string[] | undefined
}

/** Reaches the archives of any machine, including this one. */
export class RemoteArchives {
  readonly #host: Pick<Host, 'peerFetch' | 'nodes' | 'trust'>

  constructor(host: Pick<Host, 'peerFetch' | 'nodes' | 'trust'>) {
    this.#host = host
  }

  /** Passes on a request that a member has signed for `node`. */
  async archive(node: PeerId, volume: string, request: NewArchiving, statement = ''): Promise<TransferReport> {
    const path = `/volumes/${volume}/archive`
    return transferSchema.parse(await this.#ask(node, path, request, { [STATEMENT_HEADER]: statement }))
  }

  async transfer(node: PeerId, id: string): Promise<TransferReport> {
    return transferSchema.parse(await this.#ask(node, `/archive-transfers/${id}`))
  }

  /**
   * Asks for the recall of all freed files at and below a path. Asking again starts nothing new. The archives' machines
   * get the keys of these files' maps, and nothing with which they could act for the member.
   */
  async recall(
    volume: VolumeSession,
    path: string,
    { isRepeated = false, only }: RecallOptions = {},
  ): Promise<Recalls> {
    const recalls: Recalls = { filesCount: 0, bytes: 0, closedCount: 0, transfers: [], errors: [] }
    const batches = new Map<string, { readonly node: PeerId; readonly request: NewRecall }>()
    const send = async (group: string): Promise<void> => {
      const { node, request } = batches.get(group)!
      batches.delete(group)
      try {
        const { transfers } = transfersSchema.parse(await this.#ask(node, '/recalls', request))
        const others = transfers.filter(
          ({ id }) => !recalls.transfers.some((one) => one.id === id && one.node === node),
        )
        recalls.transfers.push(...others.map((transfer) => ({ ...transfer, node })))
      } catch (thrown) {
        recalls.errors.push({ ...asRoostError(thrown).toJSON() })
      }
    }
    for await (const { contents, copy, sizeBytes } of listFreed(volume, path, only)) {
      if (!contents || !copy) {
        recalls.closedCount++
        continue
      }
      const { node, archive } = copy
      const group = `${node}/${archive}`
      const batch = batches.get(group) ?? { node, request: { volume: volume.name, archive, isRepeated, files: [] } }
      batches.set(group, batch)
      batch.request.files.push({ map: contents.map, key: Buffer.from(contents.key).toString('base64'), sizeBytes })
      recalls.filesCount++
      recalls.bytes += sizeBytes
      if (batch.request.files.length === RECALLED_COUNT_MAX) await send(group)
    }
    await Promise.all(Array.from(batches.keys(), send))
    return recalls
  }

  async #ask(node: PeerId, path: string, body?: object, headers: Record<string, string> = {}): Promise<unknown> {
    const response = await this.#host
      .peerFetch(node)(`http://peer/xfs${path}`, {
        ...(body && { method: 'POST', body: JSON.stringify(body) }),
        headers: { 'content-type': 'application/json', ...headers },
        signal: AbortSignal.timeout(ASK_MS),
      })
      .catch((cause: unknown) => {
        throw new RoostError('PEER_UNREACHABLE', `the archive's machine ${nodeName(this.#host, node)} is unreachable`, {
          cause,
          hint: 'start it; if it is gone, configure the archive on another machine and run `roost fs archive` there',
        })
      })
    const reply = (await boundedJson(response, REPLY_BYTES_MAX)) as { error?: unknown } | null
    if (!response.ok) throw errorFromRecord(reply?.error)
    return reply
  }
}

/** Lists freed files. Many paths in `only` cost a single query if nothing below `top` is freed. */
async function* listFreed(
  volume: VolumeSession,
  top: string,
  only: readonly string[] | undefined,
): AsyncGenerator<ArchiveEntry, void, void> {
  const list = (path: string) => volume.listForArchive(path, { isFreedOnly: true })
  if (!only) return yield* list(top)
  if ((await list(top).next()).done) return
  for (const path of only)
    try {
      yield* list(path)
    } catch (thrown) {
      if (!['EACCES', 'ENOENT', 'ENOTDIR'].includes(asRoostError(thrown).code)) throw thrown
    }
}
