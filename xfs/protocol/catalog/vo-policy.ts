import type { PeerId, PolicyRequest } from '../../../overlay/index.ts'
import { volumeNameOf } from '../objects.ts'
import type { CatalogCommand } from './messages.ts'
import type { MountChange } from './mount-messages.ts'
import type { Volume } from './rows.ts'

/** The Cedar schema for the rules about volumes in a VO's policy. */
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

/** The attributes of a volume that a policy can refer to. */
export interface PolicyResource extends Pick<Volume, 'id' | 'copiesCount' | 'quorumCount' | 'quotaBytes' | 'keyId'> {
  readonly owner: PeerId
}

export function policyRequest(member: PeerId, action: FileAction, volume: PolicyResource): PolicyRequest {
  const { owner, copiesCount: copies, quorumCount: quorum, quotaBytes, keyId } = volume
  const name = volumeNameOf(volume.id)
  const attributes = { name, owner: { member: owner }, copies, quorum, encrypted: keyId !== undefined }
  return {
    member,
    action,
    resource: { type: 'Volume', id: name, attributes: { ...attributes, ...(quotaBytes && { quotaBytes }) } },
  }
}

export function creationRequest(command: CatalogCommand & { type: 'found' }): PolicyRequest {
  return policyRequest(command.by, 'fs.make', { ...command, owner: command.by })
}

/** Returns the policy checks that a command must pass. A change of settings is checked against the new values. */
export function policyRequestsOf(
  command: Exclude<CatalogCommand, { type: 'found' }>,
  volume: PolicyResource,
): readonly PolicyRequest[] {
  const { by } = command
  // An automatic quorum can drop to 1, so a rule that demands more must be able to refuse it.
  if ('isQuorumAuto' in command && command.isQuorumAuto && !('quorumCount' in command)) {
    const action = command.type === 'set-goal' ? 'fs.make' : 'fs.configure'
    return [policyRequest(by, action, { ...volume, ...command, quorumCount: 1 })]
  }
  if (command.type === 'set-policy') return [policyRequest(by, 'fs.configure', { ...volume, ...command })]
  // The policy was checked when the owner set the schedule.
  if (command.type === 'make-snapshot' && command.isAutomatic) return []
  const parts = command.type === 'batch' || command.type === 'mount-batch' ? command.changes : [command]
  const actions = new Set(parts.flatMap(({ type }) => ACTIONS[type] ?? []))
  if (command.type === 'merge' && command.changes.some(({ action }) => action.type === 'remove'))
    actions.add('fs.remove')
  if (command.type === 'archive' && command.frees) actions.add('fs.remove')
  return [...actions].map((action) => policyRequest(by, action, volume))
}

/** The policy action for each command. Maintenance and unlocking have none, so no policy can block them. */
const ACTIONS: Readonly<
  Record<
    Exclude<CatalogCommand['type'], 'found' | 'set-policy' | 'batch' | 'mount-batch'> | MountChange['type'],
    FileAction | undefined
  >
> = {
  'make-directory': 'fs.write',
  'make-link': 'fs.write',
  link: 'fs.write',
  rename: 'fs.write',
  copy: 'fs.write',
  undelete: 'fs.write',
  merge: 'fs.write',
  archive: 'fs.write',
  // The policy was checked when the member listed the files to recall.
  unarchive: undefined,
  set: 'fs.write',
  'set-attributes': 'fs.write',
  'set-access': 'fs.write',
  'set-group': 'fs.write',
  'set-lifetime': 'fs.remove',
  'make-snapshot': 'fs.write',
  stage: 'fs.write',
  write: 'fs.write',
  'write-files': 'fs.write',
  draft: 'fs.write',
  amend: 'fs.write',
  pin: 'fs.write',
  reserve: 'fs.write',
  rebalance: 'fs.configure',
  revoke: 'fs.configure',
  create: 'fs.write',
  delegate: 'fs.write',
  writing: 'fs.write',
  'take-space': 'fs.write',
  'return-space': undefined,
  'lease-reads': 'fs.read',
  'return-reads': undefined,
  undelegate: undefined,
  recall: undefined,
  dissolve: undefined,
  renew: undefined,
  drop: undefined,
  unmount: undefined,
  lock: 'fs.read',
  'renew-locks': 'fs.read',
  'put-key': 'fs.write',
  'start-multipart': 'fs.write',
  'put-part': 'fs.write',
  'abort-multipart': 'fs.write',
  'delete-key': 'fs.remove',
  'remove-version': 'fs.remove',
  remove: 'fs.remove',
  'remove-snapshot': 'fs.remove',
  'remove-volume': 'fs.remove',
  'trash-volume': 'fs.remove',
  'restore-volume': 'fs.make',
  'release-volume': undefined,
  'tidy-volumes': undefined,
  unpin: 'fs.remove',
  unreserve: 'fs.remove',
  unlock: undefined,
  vouch: undefined,
  borrow: undefined,
  'end-grant': undefined,
  'begin-merge': undefined,
  'end-merge': undefined,
  'add-conflict': 'fs.write',
  'resolve-conflict': 'fs.remove',
  'add-copy': undefined,
  'drop-copy': undefined,
  trimmed: undefined,
  rebalanced: undefined,
  'restore-quorum': undefined,
  tidy: undefined,
  purge: undefined,
  'purge-trash': 'fs.remove',
  'release-trash': undefined,
  fence: undefined,
  abandon: undefined,
  // The leader checks the policy before it grows a volume.
  'set-goal': undefined,
  grow: undefined,
  'set-heir': undefined,
}
