import { pick } from '../../../overlay/index.ts'
import { isOk } from '../history.ts'
import { contentOf, FILES, readFile, VersionedFiles } from '../versions.ts'
import type { Client, Context, Workload } from '../workload.ts'

/** Everyone creates and replaces files through the API, and reads what the others have just written. */
export function files(context: Context): Workload {
  const { admin, members } = context.grid
  const versions = new VersionedFiles(context, 'file', {
    write: (member, key, version) => member.request('PUT', `${FILES}/${key}`, contentOf(key, version)),
    read: readFile,
  })
  const writers = members.map((member): Client => ({
    member,
    pauseMs: 2_500,
    step: (turn) => versions.write(member, turn % 2 ? `last-${member.name}` : `new-${member.name}-${turn}`, turn),
  }))
  const readers = members.map((member): Client => ({
    member,
    pauseMs: 2_000,
    async step(_turn, rng) {
      const write = pick(versions.writes.slice(-2 * members.length), rng)
      return write !== undefined && isOk(await versions.read(member, write.key))
    },
  }))
  return {
    clients: [...writers, ...readers],
    check: () => versions.check(members),
    async plant() {
      const stored = versions.writes.filter(isOk)
      await admin.request('DELETE', `${FILES}/${stored.find(({ key }) => key.startsWith('new-'))!.key}`)
      const { key, version } = stored.find((one) => stored.some((other) => other !== one && other.key === one.key))!
      await admin.request('PUT', `${FILES}/${key}`, contentOf(key, version!))
    },
  }
}
