import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { Interactive } from '../../protocol/index.ts'
import type { Attachment } from './attachment.ts'
import type { exec } from './exec.ts'
import type { Session } from './session.ts'

/** Prepares the client's side of an interactive job. Other jobs do not pay for loading its code. */
export async function prepareAttachment(
  context: CommandContext,
  interactive: Interactive,
  page?: string,
): Promise<Attachment> {
  return (await import('./attachment.ts')).Attachment.prepare(context, interactive, page)
}

export const loadPorts = (): Promise<typeof import('./ports.ts')> => import('./ports.ts')
export const loadWebApp = (): Promise<typeof import('./web-app.ts')> => import('./web-app.ts')

/** Loads what another command needs to run programs inside a unit. */
export async function loadExec(): Promise<{ exec: typeof exec; Session: typeof Session }> {
  return { ...(await import('./exec.ts')), ...(await import('./session.ts')) }
}
