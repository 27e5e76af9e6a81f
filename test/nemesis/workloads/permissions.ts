import { checkObservations, type Observation } from '../checks.ts'
import { isOk } from '../history.ts'
import { VOLUME } from '../member.ts'
import { CHANGES, FILES, unless } from '../versions.ts'
import type { Context, Workload } from '../workload.ts'

const REFUSALS = ['EACCES', 'EPERM', 'ENOENT']

/** A member saves a file twice and makes it private. From then on, a colleague must get no version of it. */
export function permissions({ grid, history }: Context): Workload {
  const { admin: member, limited: colleague } = grid

  async function closeAndRead(path: string, mode: number): Promise<Observation> {
    for (const content of ['draft', 'final']) await member.request('PUT', FILES + path, content)
    await member.call('POST', CHANGES, { type: 'set', path, mode })
    const to = `${path}.restored`
    await unless(REFUSALS, colleague.call('POST', `/xfs/volumes/${VOLUME}/undelete`, { path, to }))
    const reads = [path, to].map((each) => unless(REFUSALS, colleague.request('GET', FILES + each)))
    return { found: (await Promise.all(reads)).join(''), allowed: [''] }
  }

  const attempt = async (key: string, mode: number): Promise<boolean> =>
    isOk(await history.record(member, { kind: 'chmod', key }, () => closeAndRead(key, mode)))
  return {
    clients: [{ member, pauseMs: 10_000, needsOthers: true, step: (turn) => attempt(`/private-${turn}`, 0o600) }],
    check: () => checkObservations('leak', history.all('chmod')),
    plant: () => attempt('/planted', 0o644),
  }
}
