import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { Attachable } from '../../service/index.ts'
import { requestJson, submitDescription, warnIfUnderReplicated } from '../../client/index.ts'

export interface AttachOptions {
  readonly name?: string
  readonly cores?: number
}

/**
 * `roost job attach PID`: turns a local process into a job. The daemon identifies the process that currently has this id.
 */
export async function attach(context: CommandContext, pid: number, options: AttachOptions): Promise<void> {
  const { name, ...process } = await requestJson<Attachable>(context, `/processes/${pid}`)
  const { cores } = options
  const raw = { name: options.name ?? name, attach: process, ...(cores !== undefined && { cores }) }
  const submitted = await submitDescription(context, { raw, inputs: [] })
  warnIfUnderReplicated(context, submitted)
  context.output.line(submitted.id)
  context.output.document({ id: submitted.id })
}
