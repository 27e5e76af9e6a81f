import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { Job } from '../../service/index.ts'
import { sendJobActionToAll, shortId } from '../../client/index.ts'

/**
 * `roost job resize JOB COUNT|+N|-N`: records the new size in the job log. Units are added as capacity becomes available.
 */
export async function resize(context: CommandContext, job: string, size: string): Promise<void> {
  await sendJobActionToAll(context, 'resize', { names: [job], ...sizeOf(size), describe })
}

function sizeOf(text: string): { count: number } | { change: number } {
  const [, sign, digits] = /^([+-]?)(\d{1,4})$/.exec(text) ?? []
  if (digits === undefined)
    throw new RoostError('USAGE', `${JSON.stringify(text)} is not a valid size`, {
      hint: 'give the new number of units (4), or a change (+2, -1)',
    })
  return sign === '' ? { count: Number(digits) } : { change: Number(`${sign}${digits}`) }
}

function describe({ id, units, growth }: Job): string {
  const isActive = ({ isGivenBack, state }: Job['units'][number]): boolean =>
    !isGivenBack && (state === 'starting' || state === 'running')
  const count = units.filter(isActive).length
  const wanted = growth === undefined ? '' : ` and is waiting for ${growth.count} more`
  return `${shortId(id)} has ${count} ${count === 1 ? 'unit' : 'units'}${wanted}`
}
