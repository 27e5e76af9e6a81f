import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { Machine, Profile } from '../profile/index.ts'
import type { Target } from '../service/agent/index.ts'
import { request, signedRequest } from './requests.ts'

/** The most that one request may name. */
const BATCH_COUNT = 32

export async function listTargets(context: CommandContext): Promise<Target[]> {
  return (await request<{ targets: Target[] }>(context, 'POST', '/targets', { where: 'true' })).targets
}

export async function readMachines(context: CommandContext, targets: readonly Target[]): Promise<Machine[]> {
  const machines: Machine[] = []
  for (let start = 0; start < targets.length; start += BATCH_COUNT) {
    const body = { targets: targets.slice(start, start + BATCH_COUNT) }
    const reply = await signedRequest<{ machines: Machine[] }>(context, '/profile/reads', 'fleet.show', body)
    machines.push(...reply.machines)
  }
  return machines
}

export function readVersion(
  context: CommandContext,
  version: string,
): Promise<{ version: number; profiles: Profile[] }> {
  return request(context, 'GET', `/versions/${encodeURIComponent(version)}`)
}
