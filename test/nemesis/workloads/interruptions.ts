import { pick, type Rng } from '../../../overlay/index.ts'
import { isOk } from '../history.ts'
import type { Member } from '../member.ts'
import { contentOf, FILES, readFile, VersionedFiles } from '../versions.ts'
import type { Client, Context, Workload } from '../workload.ts'

const PATIENCE_MS = [5, 20, 80, 300, 2_000, 10_000]
const VIEWS = ['/jobs?all=true', '/nodes', '/xfs/volumes', '/vo/quotas', '/shared/spaces/lab/objects/list']

/** Everyone gives up on requests at some point, as with Ctrl-C. That must tear no file and upset no daemon. */
export function interruptions(context: Context): Workload {
  const { grid, history } = context
  const patienceMs = new Map<Member, number>()
  async function send(member: Member, path: string, init: RequestInit = {}): Promise<void> {
    const signal = AbortSignal.timeout(patienceMs.get(member)!)
    await (await member.fetch(`/v1${path}`, { ...init, signal })).arrayBuffer()
  }
  const versions = new VersionedFiles(context, 'hasty', {
    write: (member, key, version) => send(member, `${FILES}/${key}`, { method: 'PUT', body: contentOf(key, version) }),
    read: readFile,
  })

  function drawPath(member: Member, rng: Rng): string {
    const job = history.all<{ id: string }>('job.submit').findLast((one) => isOk(one) && one.machine === member.name)
    const ofJob = job ? ['logs?follow=true', 'wait', 'files'].map((part) => `/jobs/${job.result!.id}/${part}`) : []
    const files = history.all('edit.write').slice(-3)
    return pick([...VIEWS, ...ofJob, ...files.map(({ key }) => `${FILES}/${key}`)], rng)!
  }

  const user = (member: Member): Client => ({
    member,
    pauseMs: 2_000,
    needsOthers: true,
    async step(turn, rng) {
      patienceMs.set(member, pick(PATIENCE_MS, rng)!)
      if (turn % 3 === 0) return versions.write(member, `hasty-${member.name}-${turn}`, turn)
      const key = drawPath(member, rng)
      return isOk(await history.record(member, { kind: 'hasty.get', key }, () => send(member, key)))
    },
  })
  return { clients: grid.members.map(user), check: () => versions.check(grid.members) }
}
