import { lineStream } from '../../../../lib/http/index.ts'
import { isOwner, RoostError, fanOut } from '../../../../overlay/index.ts'
import type { JsonMap, NodeProfile } from '../../profile/index.ts'
import { decodeSigned } from '../../../../lib/common/signing/index.ts'
import type { Fleet, Handlers } from '../part.ts'
import type { ProfileCache } from './cache.ts'
import { describePeer, describeSelf } from './machines.ts'
import type { CachedReply, OPERATIONS } from './operations.ts'
import { fetchVersion, reportVersion, verifyVersion } from './versions.ts'

const WATCHERS_COUNT_MAX = 1_024

export function profileHandlers(fleet: Fleet, cache: ProfileCache): Handlers<typeof OPERATIONS> {
  const { host } = fleet
  const { self } = host.runtime
  let watchersCount = 0
  return {
    cached({ input, caller, request }) {
      const replyOf = (cached: NodeProfile | undefined): CachedReply => {
        const { version = 0, profile = {}, sources = [] } = cached ?? {}
        const node = { id: self, name: host.nodes.get(self)?.name ?? self }
        if (!isOwner(caller)) return { version, node, profile: { values: profile.values ?? {} } }
        return { version, node, profile: profile as JsonMap, sources }
      }
      if (input.watch !== 'true') return replyOf(cache.current)
      if (watchersCount >= WATCHERS_COUNT_MAX)
        throw new RoostError('BUSY', `${WATCHERS_COUNT_MAX} programs are already watching the profile`)
      return lineStream(request, async function* (signal) {
        watchersCount++
        try {
          for await (const cached of cache.follow(AbortSignal.any([signal, fleet.signal]))) yield replyOf(cached)
        } finally {
          watchersCount--
        }
      })
    },

    async machines({ input, caller, signed }) {
      const targets = input.targets.filter(({ id }) => caller.via !== 'peer' || id === self)
      const known = new Map(host.grid.known().map(({ id, attributes }) => [id, attributes]))
      // `describePeer` reports a failure in its result, so every target has an answer.
      const { answers } = await fanOut(
        targets,
        async (one) =>
          one.id === self ? describeSelf(host, one, cache.current) : describePeer(host, one, signed, known.get(one.id)),
        host.grid.fanOut,
      )
      return { machines: answers.map(({ value }) => value) }
    },

    async history() {
      const stored = await (await fleet.part('rollout')).group.versions()
      return { versions: stored.map(({ version, signed }) => reportVersion(host.trust, version, signed)).reverse() }
    },

    async version({ params: { version: text = '' } }) {
      if (!/^([1-9]\d{0,8}|latest)$/.test(text))
        throw new RoostError('USAGE', `"${text}" is not a version number`, { hint: 'see `roost fleet history`' })
      const wanted = text === 'latest' ? undefined : Number(text)
      const { version, profiles } = verifyVersion(host.trust, await fetchVersion(fleet, wanted), wanted)
      return { version, profiles }
    },

    async store({ input }) {
      const [signed, content] = [decodeSigned(input.signed), new Uint8Array(Buffer.from(input.content, 'base64'))]
      const { version, by, message, restores } = verifyVersion(host.trust, { signed, content })
      await (await fleet.part('rollout')).group.store(signed, content)
      const action = restores === undefined ? 'fleet.apply' : 'fleet.rollback'
      host.audit?.record({ action, member: by, object: `version ${version}`, detail: message })
      return reportVersion(host.trust, version, signed)
    },
  }
}
