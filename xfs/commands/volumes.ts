import { durationText, printableLine, sizeFlagBytes, sizeText } from '../../lib/terminal/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { COPIES_COUNT_MAX, STRIPE_COUNT_MAX } from '../protocol/index.ts'
import type { VolumeReport } from '../service/index.ts'
import { requireNoKey, withNewKey } from './volume-keys.ts'
import { countText } from './format.ts'
import { GridFiles } from './grid-files.ts'
import { parseRetentionMs } from './quantities.ts'

export interface PolicyOptions {
  readonly copies?: number
  readonly quorum?: number | 'auto'
  readonly quota?: string
  readonly consistency?: string
  readonly stripe?: number
  readonly spare?: number
  readonly trash?: string
  readonly where?: string
  readonly offline?: boolean
}

const URL_SCHEMES: ReadonlySet<string> = new Set(['file', 'http', 'https', 'lfn', 'pfn', 'sftp'])

export interface NewVolumeOptions extends PolicyOptions {
  readonly encrypted?: true
  readonly shared?: true
}

/** Implements `roost fs create`. */
export async function makeVolume(context: CommandContext, name: string, options: NewVolumeOptions): Promise<void> {
  if (URL_SCHEMES.has(name))
    throw new RoostError('USAGE', `a volume cannot be named ${name}, because ${name}: is a URL scheme`, {
      hint: 'choose another name; `roost fs cp` could not distinguish its paths from URLs',
    })
  await requireNoKey(context, name)
  const make = (keyId?: string): Promise<VolumeReport> =>
    new GridFiles(context).send(name, 'POST', '/volumes', {
      name,
      ...policyOf(options),
      keyId,
      isShared: options.shared,
    })
  const volume = await (options.encrypted ? withNewKey(context, name, make) : make())
  const { copiesCount } = volume
  context.output.document(volume)
  context.output.line(`created volume ${name}: ${policyText(volume)}`)
  context.output.line(readersText(volume))
  if (options.encrypted)
    context.output.progress(
      `back up the output of \`roost fs key ${name}\`; without the key, the data cannot be recovered`,
      'warning',
    )
  if (copiesCount === 1)
    context.output.progress('warning: with only one copy, losing a node loses the files stored on it', 'warning')
  if (volume.isNameUnchecked)
    context.output.progress(
      `warning: no other machine is reachable; if one has a volume named ${name} too, the two will clash. Unless the name is surely new, remove this one with \`roost fs rm-volume ${name}\` and choose another`,
      'warning',
    )
  if (volume.suggestsOffline)
    context.output.progress(
      `no machine is always on; to use the volume while the others are off, run \`roost fs policy ${name} --offline\``,
    )
}

/** Implements `roost fs policy`. */
export async function policy(context: CommandContext, name: string, options: PolicyOptions): Promise<void> {
  const grid = new GridFiles(context)
  const wanted = policyOf(options)
  const isChanged = Object.keys(wanted).length > 0
  const volume = await (isChanged
    ? grid.send<VolumeReport>(name, 'PATCH', `/volumes/${name}`, wanted)
    : grid.get<VolumeReport>(`/volumes/${name}`))
  context.output.document(volume)
  context.output.line(`${name}: ${policyText(volume)}`)
  if (volume.trashMs) context.output.line(`removed and overwritten files are kept for ${durationText(volume.trashMs)}`)
  if (isChanged) context.output.progress('check replication progress with `roost fs health`')
}

/** Implements `roost fs revoke`: invalidates capabilities that would otherwise stay valid for several minutes. */
export async function revoke(context: CommandContext, name: string): Promise<void> {
  await new GridFiles(context).send(name, 'POST', `/volumes/${name}/revocations`)
  context.output.document({ name })
  context.output.line(`${name}: revoked cached access; all nodes will enforce the current policy within a minute`)
}

function policyOf({ copies, quorum, quota, consistency, stripe, spare, trash, where, offline }: PolicyOptions) {
  requireWithin('--copies', copies, [1, COPIES_COUNT_MAX])
  if (quorum !== 'auto') requireWithin('--quorum', quorum, [1, COPIES_COUNT_MAX])
  requireWithin('--stripe', stripe, [0, STRIPE_COUNT_MAX])
  requireWithin('--spare', spare, [0, COPIES_COUNT_MAX])
  return {
    ...(copies !== undefined && { copiesCount: copies }),
    ...(quorum !== undefined && (quorum === 'auto' ? { isQuorumAuto: true } : { quorumCount: quorum })),
    ...(quota !== undefined && { quotaBytes: sizeFlagBytes('--quota', quota) }),
    ...(consistency !== undefined && { consistency }),
    ...(stripe !== undefined && { stripeCount: stripe }),
    ...(trash !== undefined && { trashMs: trash === 'off' ? 0 : parseRetentionMs(trash, '--trash') }),
    ...(spare !== undefined && { spareCount: spare }),
    ...(where !== undefined && { where }),
    ...(offline !== undefined && { allowsOffline: offline }),
  }
}

function requireWithin(option: string, count: number | undefined, [least, most]: readonly [number, number]): void {
  if (count === undefined || (count >= least && count <= most)) return
  throw new RoostError('USAGE', `${option} must be a whole number from ${least} to ${most}`)
}

function readersText({ name, isPrivate, keyId }: VolumeReport): string {
  if (isPrivate)
    return `only you can read it; share it with \`roost fs acl -R ${name}:/ user:NAME:rX\`, or with every member by \`roost fs chmod 755 ${name}:/\``
  return `every member${keyId ? ' with the key' : ''} can read it, and only you can write to it; close it with \`roost fs chmod 700 ${name}:/\``
}

function policyText({ copiesCount, quorumCount, quotaBytes, keyId, ...tuning }: VolumeReport): string {
  const parts = [
    `${countText(copiesCount, 'copy', 'copies')}, write quorum ${quorumCount}`,
    tuning.wantedCopiesCount && `growing to ${tuning.wantedCopiesCount} copies as machines join`,
    tuning.isQuorumAuto && quorumCount > 1 && 'automatic quorum',
    tuning.spareCount && `up to ${countText(tuning.spareCount, 'spare copy', 'spare copies')} for queued jobs`,
    tuning.stripeCount && `striped across ${countText(tuning.stripeCount, 'store')}`,
    quotaBytes !== undefined && `quota ${sizeText(quotaBytes)}`,
    tuning.where && `on machines where ${printableLine(tuning.where)}`,
    tuning.consistency,
    tuning.allowsOffline && 'offline work allowed',
    keyId && 'encrypted',
  ]
  return parts.filter(Boolean).join(', ')
}
