import { boundedJson } from '../../../http/index.ts'
import type { GridFiles, Host } from '../../../overlay/contract/index.ts'
import { errorFromRecord, RoostError, VOLUME_GRANT_ACTION, volumeGrantOf } from '../../../overlay/index.ts'
import { decodeContent } from '../../profile/index.ts'
import type { Fleet } from '../part.ts'

/**
 * Reads packages from volumes. A machine reads as its owner. If that fails, as it does on a machine without an owner,
 * another node relays the file. A grant from the admin would instead let every machine write to the whole volume, and
 * would expire. The reader checks the hash, so it need not trust the relay.
 */

const RELAYS_COUNT_MAX = 8
const ERROR_BYTES_MAX = 16_384

export async function readVolume(fleet: Fleet, from: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
  const { host } = fleet
  let problem: unknown
  try {
    if (host.trust.user) return await readAsOwner(host, from, signal)
  } catch (error) {
    problem = error
  }
  const { version, by } = (await fleet.part('profiles')).current() ?? {}
  const request = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ version, from }),
    signal,
  }
  for (const node of findRelays(host, by)) {
    signal.throwIfAborted()
    const response = await host
      .peerFetch(node)('http://peer/fleet/sources', request)
      .catch(() => undefined)
    if (response?.ok && response.body) return response.body
    const reply = response && (await boundedJson(response, ERROR_BYTES_MAX).catch(() => undefined))
    const error = reply ? errorFromRecord((reply as { error?: unknown }).error) : undefined
    if (error?.code !== 'DENIED') problem ??= error
  }
  throw problem ?? new Error('this machine has no owner, and no node of a member relayed it; enroll one, or use a URL')
}

/**
 * Serves a file that a signed version names. The owner of this machine must have signed that version, or must allow
 * packages, which already lets admins read anything that the owner can.
 */
export async function relaySource(
  fleet: Fleet,
  { version, from }: { readonly version: number; readonly from: string },
  signal: AbortSignal,
): Promise<Response> {
  const { host } = fleet
  const { by, hash, stored } = await (await fleet.part('profiles')).resolve(version, signal)
  const profiles = decodeContent(Buffer.from(stored.content, 'base64'), hash)
  const isNamed = profiles.some(({ settings }) =>
    settings.some(
      ({ path: [section, , field], value }) =>
        (section === 'packages' || section === 'files') && field === 'from' && value === from,
    ),
  )
  const isAllowed = by === host.trust.user || (await fleet.part('agent')).allows('packages')
  if (!isNamed || !isAllowed) throw new RoostError('DENIED', `this node does not relay ${from}`)
  const headers = { 'content-type': 'application/octet-stream' }
  return new Response(ReadableStream.from(await readAsOwner(host, from, signal)), { headers })
}

async function readAsOwner(host: Host, from: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
  const [, volume = '', path = ''] = /^([^:]*):(.*)$/s.exec(from) ?? []
  const files = host.service<GridFiles | undefined>('files')
  const member = host.trust.user
  if (!files || !member || !host.user) throw new RoostError('DENIED', 'this machine cannot use volumes')
  const { sign, keys } = await host.user()
  const key = await keys.get(volume)
  const grant = { ...volumeGrantOf(await sign(VOLUME_GRANT_ACTION, { volume }), volume), ...(key && { key }) }
  return (await files.borrow(member, grant).open(path)).read(0, signal)
}

/** Returns the signer's nodes, and then enrolled nodes of other members. */
function findRelays({ nodes, trust: { members }, self }: Host, signer = ''): string[] {
  const owned = members?.nodes?.().filter(({ id }) => id !== self && members.ownersOf?.(id).length) ?? []
  const rankOf = (id: string): number => {
    const { state = 'alive', attributes } = nodes.get(id) ?? {}
    if (state !== 'alive') return 3
    return members?.ownersOf?.(id).includes(signer) ? 0 : attributes?.['Enrolled'] ? 1 : 2
  }
  return owned
    .map(({ id }) => id)
    .toSorted((one, other) => rankOf(one) - rankOf(other))
    .slice(0, RELAYS_COUNT_MAX)
}
