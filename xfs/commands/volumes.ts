import { createInterface } from 'node:readline/promises'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { COPIES_COUNT_MAX, STRIPE_COUNT_MAX } from '../protocol/index.ts'
import type { VolumeReport } from '../service/index.ts'
import { requireNoKey, withNewKey } from './volume-keys.ts'
import { countText, sizeText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { bytesOf } from './quantities.ts'

export interface PolicyOptions {
  readonly copies?: number
  readonly quorum?: number
  readonly quota?: string
  readonly consistency?: string
  readonly stripe?: number
  readonly spare?: number
}

const ADDRESSES: ReadonlySet<string> = new Set(['file', 'http', 'https', 'lfn', 'pfn', 'sftp'])

export interface NewVolumeOptions extends PolicyOptions {
  readonly encrypted?: true
}

/** `roost fs mk`: a new volume. */
export async function makeVolume(context: CommandContext, name: string, options: NewVolumeOptions): Promise<void> {
  if (ADDRESSES.has(name))
    throw new RoostError('USAGE', `a volume cannot be named ${name}: addresses begin like that`, {
      hint: '`roost fs cp` takes them beside paths of volumes',
    })
  await requireNoKey(context, name)
  const make = (keyId?: string): Promise<VolumeReport> =>
    new GridFiles(context).send(name, 'POST', '/volumes', { name, ...policyOf(options), keyId })
  const volume = await (options.encrypted ? withNewKey(context, name, make) : make())
  const { copiesCount } = volume
  context.output.document(volume)
  context.output.line(`${name}: is there; ${promiseOf(volume)}`)
  if (options.encrypted)
    context.output.progress(`whoever loses its key loses what is in it: keep what \`roost fs key ${name}\` prints`)
  if (copiesCount === 1) context.output.progress('one copy: what its node loses is lost')
}

/** `roost fs policy`: shows what a volume promises, or has it promise something else. */
export async function policy(context: CommandContext, name: string, options: PolicyOptions): Promise<void> {
  const grid = new GridFiles(context)
  const wanted = policyOf(options)
  const isChanged = Object.keys(wanted).length > 0
  const volume = await (isChanged
    ? grid.send<VolumeReport>(name, 'PATCH', `/volumes/${name}`, wanted)
    : grid.ask<VolumeReport>(`/volumes/${name}`))
  context.output.document(volume)
  context.output.line(`${name}: ${promiseOf(volume)}`)
  if (isChanged) context.output.progress('`roost fs health` shows how far copies have come')
}

/** `roost fs rm-volume`: who is asked types the name again. */
export async function removeVolume(
  context: CommandContext,
  name: string,
  { yes }: { readonly yes?: true },
): Promise<void> {
  const grid = new GridFiles(context)
  const { id, usedBytes, inodesCount } = await grid.ask<VolumeReport>(`/volumes/${name}`)
  const content = `${sizeText(usedBytes)} in ${inodesCount - 1} files and directories`
  if (!yes && (await answerTo(`${name} has ${content}. Its name, to remove it for good: `, context.signal)) !== name)
    throw new RoostError('CANCELLED', `${name} stays as it is: that was not its name`)
  await grid.send(name, 'DELETE', `/volumes/${name}?${new URLSearchParams({ id })}`)
  await context.keys.remove(name)
  context.output.document({ name, id })
  context.output.line(`${name}: removed, with ${content}; nodes give up what they have of it within an hour`)
}

/** `roost fs revoke`: who may no more is not left the minutes that a capability has. */
export async function revoke(context: CommandContext, name: string): Promise<void> {
  await new GridFiles(context).send(name, 'POST', `/volumes/${name}/revocations`)
  context.output.document({ name })
  context.output.line(`${name}: within a minute only those get at its bytes whom the policy allows now`)
}

async function answerTo(question: string, signal: AbortSignal): Promise<string> {
  if (!process.stdin.isTTY)
    throw new RoostError('USAGE', 'nobody can be asked whether the volume is to go', { hint: '--yes says so' })
  const terminal = createInterface({ input: process.stdin, output: process.stderr })
  try {
    return (await terminal.question(question, { signal })).trim()
  } finally {
    terminal.close()
  }
}

function policyOf({ copies, quorum, quota, consistency, stripe, spare }: PolicyOptions) {
  requireWithin('--copies', copies, [1, COPIES_COUNT_MAX])
  requireWithin('--quorum', quorum, [1, COPIES_COUNT_MAX])
  requireWithin('--stripe', stripe, [0, STRIPE_COUNT_MAX])
  requireWithin('--spare', spare, [0, COPIES_COUNT_MAX])
  return {
    ...(copies !== undefined && { copiesCount: copies }),
    ...(quorum !== undefined && { quorumCount: quorum }),
    ...(quota !== undefined && { quotaBytes: bytesOf(quota, '--quota') }),
    ...(consistency !== undefined && { consistency }),
    ...(stripe !== undefined && { stripeCount: stripe }),
    ...(spare !== undefined && { spareCount: spare }),
  }
}

function requireWithin(option: string, count: number | undefined, [least, most]: readonly [number, number]): void {
  if (count === undefined || (count >= least && count <= most)) return
  throw new RoostError('USAGE', `${option} is a whole number from ${least} to ${most}`)
}

function promiseOf({ copiesCount, quorumCount, quotaBytes, keyId, ...tuning }: VolumeReport): string {
  const parts = [
    `${countText(copiesCount, 'store keeps', 'stores keep')} each file, ${quorumCount} before it counts`,
    tuning.spareCount && `up to ${tuning.spareCount} more where jobs wait`,
    tuning.stripeCount && `each copy on ${tuning.stripeCount}`,
    quotaBytes !== undefined && `${sizeText(quotaBytes)} at most`,
    tuning.consistency,
    keyId && 'encrypted',
  ]
  return parts.filter(Boolean).join('; ')
}
