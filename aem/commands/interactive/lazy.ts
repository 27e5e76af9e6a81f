import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { Interactive } from '../../protocol/index.ts'
import type { Attachment } from './attachment.ts'

/** Prepares the client's side of an interactive job. Other jobs do not pay for loading its code. */
export async function prepareAttachment(context: CommandContext, interactive: Interactive): Promise<Attachment> {
  return (await import('./attachment.ts')).Attachment.prepare(context, interactive)
}

export const loadPorts = (): Promise<typeof import('./ports.ts')> => import('./ports.ts')
