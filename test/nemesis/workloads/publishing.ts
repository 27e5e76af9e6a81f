import { isOk } from '../history.ts'
import type { Member } from '../member.ts'
import { VersionedFiles, writeScript } from '../versions.ts'
import type { Client, Context, Workload } from '../workload.ts'

/** Two ways to give the directory `$2` the name `$1`. */
const SWITCHES = {
  link: 'ln -s $2 $2.link; mv -T $2.link $1',
  rename: '[ ! -e $1 ] || mv -T $1 $2.former; mv -T $2 $1',
}

/** A member publishes directories under a lock. Another, who reads under that lock in their own mount, must see the latest. */
export async function publishing(context: Context): Promise<Workload> {
  const { grid, history } = context
  const [one, other] = grid.mounters
  await one.inMount('touch link.lock rename.lock')

  function publisher(way: keyof typeof SWITCHES, member: Member, reader: Member): Client & Pick<Workload, 'check'> {
    const versions = new VersionedFiles(context, way, {
      write: (writer, key, version) =>
        writer.inMount(`flock ${way}.lock sh -ec '${SWITCHES[way]}' - ${key} ${key}.${version}`),
      read: (user, key) => user.inMount(`flock -s ${way}.lock cat ${key}/data`),
    })
    /** The published name. A switch that fails may be half done, so the next one takes a new name. */
    let published: string | undefined
    async function step(turn: number): Promise<boolean> {
      const key = published ?? `latest-${way}-${turn}`
      const prepared = await history.record(member, { kind: `${way}.prepare`, key }, () =>
        member.inMount(`mkdir ${key}.${turn}; ${writeScript(`${key}.${turn}/data`, key, turn)}`),
      )
      if (!isOk(prepared)) return false
      if (published) await versions.read(reader, key)
      published = (await versions.write(member, key, turn)) ? key : undefined
      return published !== undefined && isOk(await versions.read(reader, key))
    }
    const check = () => versions.check([reader], published ? [published] : [])
    return { member, pauseMs: 5_000, needsOthers: true, step, check }
  }

  const clients = [publisher('link', one, other), publisher('rename', other, one)]
  return {
    clients,
    async *check() {
      for (const client of clients) yield* client.check()
    },
    plant: () => one.inMount(`echo planted >${history.all('link.write').findLast(isOk)!.key}/data`),
  }
}
