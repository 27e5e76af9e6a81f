import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import type { MergeOutcome } from '../service/index.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'

/** Implements `roost fs merge`. */
export async function merge(context: CommandContext, volume: string): Promise<void> {
  const { output } = context
  const outcome = await new GridFiles(context).send<MergeOutcome>(volume, 'POST', `/volumes/${volume}/merge`)
  const { mergedCount, conflicts, refused, omitted, snapshots } = outcome
  output.document({ volume, ...outcome })
  for (const { path, savedAs } of conflicts) output.line(`conflict: ${volume}:${path} is saved as ${volume}:${savedAs}`)
  for (const { path, reason } of refused)
    output.progress(`skipped ${volume}:${path}: ${reason.replace(`${path}: `, '')}`)
  for (const change of omitted) output.progress(`the merge of this machine's replica left out ${change}`)
  for (const name of snapshots)
    output.progress(`only this machine has the snapshot ${name}; save it with \`roost recover --export DIR\``)
  output.line(`${volume}: merged ${countText(mergedCount, 'change')}`)
  if (refused.length > 0)
    throw new RoostError('CONFLICT', `${countText(refused.length, 'change')} to volume ${volume} could not be merged`, {
      hint: 'this machine keeps them; remove the cause, or save them with `roost recover --export DIR`',
    })
}
