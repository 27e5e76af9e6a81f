import { join } from 'node:path'
import { RoostError } from '../../../../overlay/index.ts'
import { compileProfiles, requireNoProblems, type NodeProfile } from '../../profile/index.ts'
import { decodeSigned, signedText } from '../../../../lib/common/signing/index.ts'
import type { Fleet } from '../part.ts'
import type { ProfilesApi } from '../running-parts.ts'
import { ProfileCache } from './cache.ts'
import { profileHandlers } from './handlers.ts'
import { isEnrolled, ownAttributes } from './machines.ts'
import { fetchVersion, verifyVersion, type SignedVersion } from './versions.ts'

export async function openProfiles(fleet: Fleet): Promise<ProfilesApi> {
  const { host } = fleet
  const cache = new ProfileCache(join(host.dataDir, 'profiles', 'profile.json'))
  // A crash during `leave` can leave the file behind.
  await (isEnrolled(host) ? cache.load() : cache.set(undefined))
  return {
    handlers: profileHandlers(fleet, cache),
    current: () => cache.current,
    watch: (listener) => cache.watch(listener),
    read: async (version) => verifyVersion(host.trust, await fetchVersion(fleet, version), version),
    async resolve(version, signal, hash) {
      const resolved = await resolve(fleet, version, cache.current?.hash === hash ? cache.current : undefined)
      signal?.throwIfAborted()
      return resolved
    },
    async adopt(profile) {
      if (!isEnrolled(host)) throw new RoostError('NOT_ENROLLED', 'this machine is not enrolled')
      await cache.set(profile)
    },
    onEnrollment: (isIn) => (isIn ? undefined : cache.set(undefined)),
    checks() {
      if (!cache.isDamaged) return []
      const detail = `${cache.path} cannot be read, so this machine has no profile`
      return [{ name: 'profile', state: 'failed', detail, hint: 'an admin can restore it with `roost fleet rollout`' }]
    },
  }
}

/** Merges a version for this machine. The cached version needs no network, but the attributes may have changed. */
async function resolve(fleet: Fleet, wanted: number | undefined, cached?: NodeProfile): Promise<NodeProfile> {
  const { signed, content } = await load(fleet, wanted, cached)
  const { version, hash, by, profiles } = verifyVersion(fleet.host.trust, { signed, content }, wanted)
  const { sources, profile, problems } = compileProfiles(profiles, ownAttributes(fleet.host))
  requireNoProblems(problems)
  const stored = { signed: signedText(signed), content: Buffer.from(content).toString('base64') }
  return { version, hash, by, profile, sources, stored }
}

async function load(fleet: Fleet, wanted: number | undefined, cached?: NodeProfile): Promise<SignedVersion> {
  return cached && cached.version === wanted
    ? { signed: decodeSigned(cached.stored.signed), content: Buffer.from(cached.stored.content, 'base64') }
    : fetchVersion(fleet, wanted)
}
