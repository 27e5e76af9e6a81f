import { decode, encode } from 'cborg'
import type { Context } from 'hono'
import { makePrivateDirectory } from '../../../lib/common/disk/index.ts'
import type { RouteBindings } from '../../../overlay/contract/index.ts'
import {
  asRoostError,
  disposable,
  free,
  isOwner,
  keyedVolumeGrantShape,
  RoostError,
  shape,
  verifyVolumeGrant,
} from '../../../overlay/index.ts'
import {
  AMPLE_BYTES,
  deadlineOf,
  mountCall,
  OBJECT_BYTES_MAX,
  UPLOADED_COUNT_MAX,
  VolumeSession,
  type DataHost,
  type Member,
  type MountChange,
  type MountedVolume,
  type ParcelWriter,
  type StoredObject,
  type UploadedChunk,
  type VolumeInfo,
} from '../../protocol/index.ts'
import type { FilesDependencies } from '../files.ts'
import type { Members } from '../members.ts'
import type { JournalKeeper } from './journal-keeper.ts'
import { LEASE_HEADER, leaseSignal } from '../../mount/control/index.ts'

/** The header in which a job's mount presents its member and grant, as base64-encoded CBOR. */
export const GRANT_HEADER = 'roost-grant'
const CALL_BYTES_MAX = 131_072
const GRANTS_COUNT_MAX = 256
/** How old the stores' free space may be, and how long a mount waits for newer figures. */
const FREE_SPACE = { ampleMs: 15_000, scarceMs: 500, waitMs: 1_000 } as const

export interface MountDependencies extends Omit<FilesDependencies, 'host'> {
  readonly host: Pick<DataHost, 'runtime' | 'trust' | 'quotas' | 'sleep' | 'log'>
  readonly members: Members
  readonly parcels: ParcelWriter
}

type RouteContext = Context<RouteBindings>

const grantShape = shape.record({ member: shape.peerId, grant: keyedVolumeGrantShape })
/** The members of the grants whose signatures have been verified, by grid, volume and header. */
const verified = new Map<string, Member>()

export async function answerCall(
  dependencies: MountDependencies,
  keeper: JournalKeeper,
  context: RouteContext,
): Promise<Response> {
  const volume = sessionOf(dependencies, context)
  const call = mountCall(decoded(await readCall(context)), 'call')
  switch (call.type) {
    case 'describe': {
      // The kernel passes on no advice, so refuse a closed volume before it is mounted.
      if (call.isFirst) await volume.query('entry', { type: 'look', place: { path: '/' }, isLink: false })
      if (call.isFirst && !volume.isStale) await prepareMount(volume, keeper)
      const described = await describeVolume(dependencies, volume)
      // The daemon cannot read a guest's files. A job's next attempt may start elsewhere before a replay.
      const isOwn = isOwner(context.env.caller) && context.req.header(GRANT_HEADER) === undefined
      const { isPlain } = await volume.cipher()
      const mayJournal = isOwn && !described.isStale && isPlain
      const journals = { directory: keeper.directory, member: volume.memberId }
      // A job's mount can outlive an upgrade from 0.4. Without `format`, it would stop reserving quota and locking directories.
      return encoded({ ...described, format: 6, isPlain, ...(mayJournal && { journals }) })
    }
    case 'mount-view':
      return encoded(await volume.query('mount-view', call))
    case 'block':
      return encoded(await volume.query('block', call))
    case 'mount-batch':
      return encoded(
        await volume
          .execute('mount-outcomes', call, leaseSignal(context.req.header(LEASE_HEADER)))
          .catch((thrown: unknown) => explainReclaimed(thrown, call.changes)),
      )
    case 'release':
      await volume.capability('write')
      volume.uploads.release(call.hashes)
      return encoded({})
    case 'chunk': {
      const bytes = await dependencies.reader.get(volume, call, context.req.raw.signal)
      if (bytes.length < OBJECT_BYTES_MAX / 4) return new Response(bytes as Uint8Array<ArrayBuffer>)
      const body = ReadableStream.from(disposable(ReadableStream.from([bytes])))
      return new Response(body, { headers: { 'content-length': String(bytes.length) } })
    }
  }
}

export async function storeChunks(dependencies: MountDependencies, context: RouteContext): Promise<Response> {
  const { writer, stores, parcels } = dependencies
  const volume = sessionOf(dependencies, context)
  const parts = parseParts(context.req.query('parts') ?? '')
  const body = await readExactly(
    context,
    parts.reduce((sum, { length }) => sum + length, 0),
  )
  let at = 0
  const chunks = parts.map(({ length }) => (parts.length === 1 ? body : body.subarray(at, (at += length))))
  // A striped volume chooses a file's stores by this name.
  const paths = parts.map(({ inode }) => `#${inode}`)
  const [offers, ending] = [await stores.matching((await volume.known()).where).offers(), new AbortController()]
  const storeAlone = async (chunk: Uint8Array, path: string): Promise<StoredObject> => {
    const bytes = chunk === body ? body : new Uint8Array(chunk)
    const upload = await writer.begin(volume, bytes, { path, offers, signal: ending.signal })
    Promise.all([upload.enough, upload.all]).then(
      () => free(bytes),
      () => {},
    )
    await writer.settle([upload])
    return upload
  }
  try {
    const parcelled = await parcels.store(volume, chunks, { path: paths[0]!, signal: ending.signal })
    const objects = await Promise.all(
      chunks.map((chunk, index) => parcelled[index] ?? storeAlone(chunk, paths[index]!)),
    )
    return encoded(
      objects.map(({ hash, bytes, stores: kept, fence, proof }): UploadedChunk => ({
        hash,
        bytes,
        fence,
        proof,
        stores: [...kept],
      })),
    )
  } catch (thrown) {
    ending.abort()
    throw thrown
  }
}

/**
 * Stops a mount from retrying a batch whose chunks a full store has deleted, which would block all its changes. Stores
 * that merely do not answer are waited for, until the chunks are too old to commit.
 */
function explainReclaimed(cause: unknown, changes: readonly MountChange[]): never {
  const { code, message, data } = asRoostError(cause)
  const isLost = data?.['isDeleted'] === true || changes.some((one) => Date.now() > deadlineOf(one))
  throw code === 'STORES_UNREACHABLE' && isLost ? new RoostError('ENOSPC', message, { cause }) : cause
}

/** Does what a new mount benefits from, but can work without. */
async function prepareMount(volume: VolumeSession, keeper: JournalKeeper): Promise<void> {
  await makePrivateDirectory(keeper.directory).catch(() => {})
  await keeper.replayFor(volume)
}

/** Returns a volume's policy and space for a mount. */
export async function describeVolume(
  { host, stores }: Pick<MountDependencies, 'host' | 'stores'>,
  volume: VolumeSession,
): Promise<MountedVolume> {
  const info = await volume.info()
  const {
    id,
    owner,
    usedBytes,
    inodesCount,
    consistency = 'close-to-open',
    quotaBytes = Infinity,
    trashBytes = 0,
    reservations = [],
  } = info
  await volume.cipher()
  if (volume.isStale) {
    const space = { freeBytes: 0, availableBytes: 0, storableBytes: 0, hasQuota: false, hasOwnerQuota: false }
    return { id, consistency, usedBytes, inodesCount, ...space, isStale: true }
  }
  const reservedBytes = reservations.reduce((sum, { bytes }) => sum + bytes, 0)
  const storableBytes = await (info.isOffline ? measureOwnStore : measureStores)({ host, stores }, info)
  const withinQuota = (bytes: number): number =>
    Math.max(0, Math.floor(Math.min(bytes, quotaBytes - usedBytes - reservedBytes)))
  const hasOwnerQuota = (host.quotas?.rules.storageAccounts(owner).length ?? 0) > 0
  return {
    id,
    consistency,
    usedBytes,
    inodesCount,
    freeBytes: withinQuota(storableBytes),
    availableBytes: withinQuota(storableBytes + trashBytes),
    storableBytes,
    hasQuota: quotaBytes < Infinity,
    hasOwnerQuota,
    ...(info.isOffline && { isOffline: true }),
  }
}

/** Returns how much more this node can store, which is all that counts offline. */
async function measureOwnStore({ host, stores }: Pick<MountDependencies, 'host' | 'stores'>): Promise<number> {
  return (await stores.offers()).find(({ id }) => id === host.runtime.self)?.freeBytes ?? 0
}

/** Returns how much more of a volume its stores can hold. */
async function measureStores(
  { host, stores }: Pick<MountDependencies, 'host' | 'stores'>,
  info: VolumeInfo,
): Promise<number> {
  const selected = stores.matching(info.where)
  const mayLowerQuorum = (): boolean => info.isQuorumAuto === true && selected.cached.length < info.quorumCount
  const mayHaveFull = (): boolean => selected.mayHaveOthers(selected.cached.map(({ id }) => id))
  const measure = (quorumCount = mayLowerQuorum() && !mayHaveFull() ? 1 : info.quorumCount): number =>
    Math.floor(
      spaceFor(
        selected.cached.map(({ freeBytes }) => freeBytes),
        info.copiesCount,
        quorumCount,
      ),
    )
  if (selected.ageMs === Infinity) await selected.renew()
  else if (selected.ageMs > (measure() < AMPLE_BYTES ? FREE_SPACE.scarceMs : FREE_SPACE.ampleMs))
    await Promise.race([selected.renew(), host.sleep(FREE_SPACE.waitMs)])
  if (!mayLowerQuorum() || !mayHaveFull()) return measure()
  // As in `FileWriter`, a full store is up, so it does not lower an automatic quorum.
  const full = await Promise.race([selected.full(), host.sleep(FREE_SPACE.waitMs / 2)])
  return full && full.length === 0 ? measure(1) : measure()
}

/** Returns how much data fits in stores with this free space, given that no store holds two copies of a chunk. */
function spaceFor(freeBytes: readonly number[], copiesCount: number, quorumCount: number): number {
  const sorted = freeBytes.toSorted((one, other) => other - one)
  const count = Math.max(quorumCount, Math.min(copiesCount, sorted.length))
  const withoutLargest = (skipped: number): number =>
    sorted.slice(skipped).reduce((sum, bytes) => sum + bytes, 0) / (count - skipped)
  return Math.min(...Array.from({ length: count }, (_, skipped) => withoutLargest(skipped)))
}

function sessionOf({ host, volumes, members }: MountDependencies, context: RouteContext): VolumeSession {
  const [name = '', grant] = [context.req.param('volume'), context.req.header(GRANT_HEADER)]
  if (grant !== undefined && !isOwner(context.env.caller))
    throw new RoostError('DENIED', "only the daemon's user may present a job's grant")
  const member = grant === undefined ? members.memberOf(name, context) : grantorOf(host, name, grant)
  // Where a shared name is refused, a user's mount goes on with the volume that it has shown so far.
  const isKept = grant === undefined && volumes.clashes.routeOf(name)?.refusal !== undefined
  return new VolumeSession(isKept ? volumes.ofReplica(name) : volumes.of(name), member, host)
}

function grantorOf(
  { trust: { vo }, runtime: { crypto } }: MountDependencies['host'],
  volume: string,
  header: string,
): Member {
  const cacheKey = `${vo} ${volume} ${header}`
  const known = verified.get(cacheKey)
  if (known) return known
  const {
    member: id,
    grant: { key, ...loan },
  } = grantShape(decoded(Buffer.from(header, 'base64')), GRANT_HEADER)
  if (loan.volume !== volume || !verifyVolumeGrant(id, loan, { vo, crypto }))
    throw new RoostError('SIGNATURE_INVALID', `member ${id} has not granted access to volume ${volume}`)
  const member = { id, loan, ...(key && { key }) }
  if (verified.size >= GRANTS_COUNT_MAX) verified.clear()
  verified.set(cacheKey, member)
  return member
}

function parseParts(text: string): { readonly inode: string; readonly length: number }[] {
  const parts = text.split('.').map((part) => {
    const [, inode = '', length] = /^(\d{1,16})-([1-9]\d{0,6})$/.exec(part) ?? []
    return { inode, length: Number(length) }
  })
  if (parts.length <= UPLOADED_COUNT_MAX && parts.reduce((sum, { length }) => sum + length, 0) <= OBJECT_BYTES_MAX)
    return parts
  throw new RoostError(
    'USAGE',
    `query.parts: expected up to ${UPLOADED_COUNT_MAX} chunks with ${OBJECT_BYTES_MAX} bytes in total`,
  )
}

async function readCall(context: RouteContext): Promise<Uint8Array> {
  const parts: Uint8Array[] = []
  let length = 0
  for await (const part of bodyOf(context)) {
    if ((length += part.length) > CALL_BYTES_MAX)
      throw new RoostError('MESSAGE_TOO_LARGE', `the request exceeds ${CALL_BYTES_MAX} bytes`)
    parts.push(Buffer.from(part))
  }
  return Buffer.concat(parts)
}

async function readExactly(context: RouteContext, length: number): Promise<Uint8Array> {
  const body = Buffer.allocUnsafeSlow(length)
  let filled = 0
  for await (const part of bodyOf(context)) {
    if ((filled += part.length) > length) break
    body.set(part, filled - part.length)
  }
  if (filled !== length) throw new RoostError('USAGE', `the body must have ${length} bytes`)
  return body
}

function bodyOf({ env, req }: RouteContext): AsyncIterable<Uint8Array> | readonly Uint8Array[] {
  return env.chunks ?? req.raw.body ?? []
}

function decoded(bytes: Uint8Array): unknown {
  try {
    return decode(bytes)
  } catch (cause) {
    throw new RoostError('MESSAGE_MALFORMED', 'the request is not valid CBOR', { cause })
  }
}

function encoded(value: unknown): Response {
  return new Response(encode(value, { ignoreUndefinedProperties: true }) as Uint8Array<ArrayBuffer>)
}
