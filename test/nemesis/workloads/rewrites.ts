import { isOk } from '../history.ts'
import { FILES, VersionedFiles, writeScript } from '../versions.ts'
import type { Client, Context, Workload } from '../workload.ts'

/** Two members each rewrite a file in place in their mount. The next `open` in either mount must see it. */
export function rewrites(context: Context): Workload {
  const { admin, mounters } = context.grid
  const versions = new VersionedFiles(context, 'rewrite', {
    write: (member, key, version) => member.inMount(writeScript(key, key, version)),
    read: (member, key) => member.inMount(`cat ${key}`),
  })
  /** The files whose every rewrite has succeeded. After a failure, a file may hold any part of the new contents. */
  const intact = new Set<string>()

  const clients = mounters.flatMap((member) =>
    mounters.map((reader): Client => {
      let key: string | undefined
      async function step(turn: number): Promise<boolean> {
        key ??= `rewritten-${member.name}-${reader.name}-${turn}`
        intact.delete(key)
        const isSaved = await versions.write(member, key, turn)
        if (!isSaved) {
          key = undefined
          return false
        }
        intact.add(key)
        return isOk(await versions.read(reader, key))
      }
      return { member, pauseMs: 4_000, needsOthers: reader !== member, step }
    }),
  )
  return {
    clients,
    check: () => versions.check(mounters, [...intact]),
    plant: () => admin.request('POST', `${FILES}/${[...intact][0]}`, 'planted'),
  }
}
