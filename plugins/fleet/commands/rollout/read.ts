import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import type { RolloutDetails, RolloutView } from '../../service/rollout/index.ts'
import { request } from '../requests.ts'

export async function getRollouts(context: CommandContext): Promise<RolloutView[]> {
  return (await request<{ rollouts: RolloutView[] }>(context, 'GET', '/rollouts')).rollouts
}

export function getRollout(context: CommandContext, id = 'latest'): Promise<RolloutDetails> {
  if (/^(latest|\d+)$/.test(id)) return request(context, 'GET', `/rollouts/${id}`)
  throw new RoostError('USAGE', `expected the number of a rollout, not ${JSON.stringify(id)}`, {
    hint: 'list the rollouts with `roost fleet rollout ls`',
  })
}
