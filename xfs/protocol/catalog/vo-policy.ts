import type { PeerId, PolicyRequest } from '../../../overlay/index.ts'
import { volumeNameOf } from '../objects.ts'
import type { CatalogCommand } from './messages.ts'
import type { Volume } from './rows.ts'

/** What a VO's policy may say of volumes: a Cedar schema. */
export const FILES_POLICY_SCHEMA = `
entity Volume {
  name: String,
  owner: Member,
  copies: Long,
  quorum: Long,
  encrypted: Bool,
  quotaBytes?: Long,
};
action "fs.make", "fs.configure", "fs.read", "fs.write", "fs.remove"
  appliesTo { principal: Member, resource: Volume };
`

export type FileAction = `fs.${'make' | 'configure' | 'read' | 'write' | 'remove'}`

/** A volume as a policy sees it. */
export interface Governed extends Pick<Volume, 'id' | 'copiesCount' | 'quorumCount' | 'quotaBytes' | 'keyId'> {
  readonly owner: PeerId
}

export function policyRequest(member: PeerId, action: FileAction, volume: Governed): PolicyRequest {
  const { owner, copiesCount: copies, quorumCount: quorum, quotaBytes, keyId } = volume
  const name = volumeNameOf(volume.id)
  const attributes = { name, owner: { member: owner }, copies, quorum, encrypted: keyId !== undefined }
  return {
    member,
    action,
    resource: { type: 'Volume', id: name, attributes: { ...attributes, ...(quotaBytes && { quotaBytes }) } },
  }
}

export function makingRequest(command: CatalogCommand & { type: 'found' }): PolicyRequest {
  return policyRequest(command.by, 'fs.make', { ...command, owner: command.by })
}

/** What a command asks of the policy. A volume that is changed is judged as it would be afterwards. */
export function policyRequestsOf(
  command: Exclude<CatalogCommand, { type: 'found' }>,
  volume: Governed,
): readonly PolicyRequest[] {
  const { by } = command
  if (command.type === 'set-policy') return [policyRequest(by, 'fs.configure', { ...volume, ...command })]
  const parts = command.type === 'batch' ? command.changes : [command]
  const actions = new Set(parts.flatMap(({ type }) => ACTIONS[type] ?? []))
  return [...actions].map((action) => policyRequest(by, action, volume))
}

/** Nothing for what keeps a volume in order, which goes on whatever its members may, nor for giving up a lock. */
const ACTIONS: Readonly<
  Record<Exclude<CatalogCommand['type'], 'found' | 'set-policy' | 'batch'>, FileAction | undefined>
> = {
  'make-directory': 'fs.write',
  'make-link': 'fs.write',
  link: 'fs.write',
  rename: 'fs.write',
  copy: 'fs.write',
  set: 'fs.write',
  'set-attributes': 'fs.write',
  'set-access': 'fs.write',
  'set-group': 'fs.write',
  'set-lifetime': 'fs.remove',
  'make-snapshot': 'fs.write',
  stage: 'fs.write',
  write: 'fs.write',
  draft: 'fs.write',
  amend: 'fs.write',
  pin: 'fs.write',
  reserve: 'fs.write',
  rebalance: 'fs.configure',
  revoke: 'fs.configure',
  lock: 'fs.read',
  'renew-locks': 'fs.read',
  remove: 'fs.remove',
  'remove-snapshot': 'fs.remove',
  'remove-volume': 'fs.remove',
  unpin: 'fs.remove',
  unreserve: 'fs.remove',
  unlock: undefined,
  vouch: undefined,
  borrow: undefined,
  'add-copy': undefined,
  'drop-copy': undefined,
  trimmed: undefined,
  rebalanced: undefined,
  tidy: undefined,
}
