import { asRoostError, isRefusal, type ApplyContext, type AuditEvent, type PeerId } from '../../../overlay/index.ts'
import { volumeNameOf } from '../objects.ts'
import type { CatalogState } from './handlers/index.ts'
import type { CatalogCommand, Place } from './messages.ts'
import { FILE_TYPE, type MountChange } from './mount-messages.ts'

/** The commands that are not recorded as `fs.` and their type. Null marks maintenance, locks and steps of a write. */
const ACTIONS: Readonly<Partial<Record<CatalogCommand['type'], string | null>>> = {
  found: 'fs.volume.create',
  'trash-volume': 'fs.volume.remove',
  'restore-volume': 'fs.volume.restore',
  'remove-volume': 'fs.volume.purge',
  'set-policy': 'fs.volume.configure',
  revoke: 'fs.volume.revoke',
  rebalance: 'fs.volume.rebalance',
  amend: 'fs.write',
  'put-key': 'fs.write',
  'delete-key': 'fs.remove',
  'remove-version': 'fs.remove',
  // Each change in a batch is applied, and recorded, by itself.
  batch: null,
  'mount-batch': null,
  'write-files': null,
  recall: null,
  stage: null,
  draft: null,
  'start-multipart': null,
  'put-part': null,
  'abort-multipart': null,
  vouch: null,
  borrow: null,
  'end-grant': null,
  lock: null,
  unlock: null,
  'renew-locks': null,
  unarchive: null,
  'add-conflict': null,
  'add-copy': null,
  'drop-copy': null,
  trimmed: null,
  rebalanced: null,
  'restore-quorum': null,
  tidy: null,
  purge: null,
  'release-trash': null,
  'release-volume': null,
  'tidy-volumes': null,
  fence: null,
  abandon: null,
  'set-goal': null,
  grow: null,
  dissolve: null,
  // The roster records the handover.
  'set-heir': null,
}

const DETAILS = [
  'inode',
  'name',
  'owner',
  'group',
  'sizeBytes',
  'copiesCount',
  'quotaBytes',
  'forMs',
  'trashMs',
  'archive',
  'frees',
  'keep',
]

/**
 * Records what one command does. Every replica does so, because the leader may be the member's own machine. Consecutive
 * changes of one kind share a record.
 */
export class CommandAudit {
  readonly #state: CatalogState
  readonly #context: ApplyContext
  #run: (AuditEvent & { readonly others: AuditEvent[] }) | undefined

  constructor(state: CatalogState, context: ApplyContext) {
    this.#state = state
    this.#context = context
  }

  /** Applies the command, or one of its changes. */
  apply<Reply>(command: CatalogCommand, apply: () => Reply): Reply {
    const { index, peer, isReplay } = this.#context
    if (!this.#state.host.audit || isReplay || ACTIONS[command.type] === null) return apply()
    const volume = volumeOf(this.#state, command)
    const same = { id: `${volume.slice(-32)}/${index}`, atMs: command.atMs }
    try {
      const reply = apply()
      const event = eventOf(command, volume)
      if (event.action === this.#run?.action) this.#run.others.push(event)
      else {
        this.flush()
        this.#run = { ...event, ...same, member: command.by, from: peer, others: [] }
      }
      return reply
    } catch (thrown) {
      recordRefusal(this.#state, command, peer, thrown, same)
      throw thrown
    }
  }

  /** Records the changes so far. Call it when the command has ended, even with an error. */
  flush(): void {
    if (this.#run) this.#state.host.audit?.record(this.#run)
    this.#run = undefined
  }
}

/** Returns the command as which a mount's change is recorded, if any. Later records refer to new inodes by number. */
export function auditedFormOf(
  change: MountChange,
  { by, atMs }: CatalogCommand,
  state: CatalogState,
): CatalogCommand | undefined {
  switch (change.type) {
    case 'create': {
      const { place, mode, target, inode = state.volume?.nextInode } = change
      const made = { by, atMs, place, mode, inode }
      if (target) return { ...made, type: 'make-link', target }
      if ((mode & FILE_TYPE.mask) === FILE_TYPE.directory) return { ...made, type: 'make-directory' }
      return { ...made, type: 'write', sizeBytes: change.contents?.sizeBytes ?? 0, stores: [], extents: [] }
    }
    case 'set':
    case 'amend':
      return { ...change, ...change.metadata, by, atMs }
    case 'link':
    case 'rename':
    case 'remove':
    case 'set-attributes':
      return { ...change, by, atMs }
    default:
      return undefined
  }
}

/** Records a command that the policy, a quota or a file's permissions did not allow. Ignores other errors. */
export function recordRefusal(
  state: CatalogState,
  command: CatalogCommand,
  from: PeerId,
  thrown: unknown,
  same?: Pick<AuditEvent, 'id' | 'atMs'>,
): void {
  const { code: result } = asRoostError(thrown)
  // A client answers `SIGNATURE_REQUIRED` by presenting its member's signature and trying again.
  if (!isRefusal(result) || result === 'SIGNATURE_REQUIRED') return
  const member = state.authorizations.has(from, command.by, state.atMs) ? command.by : undefined
  state.host.audit?.record({ ...eventOf(command, volumeOf(state, command)), ...same, member, from, result })
}

function volumeOf(state: CatalogState, command: CatalogCommand): string {
  if ('id' in command && state.rows.trashed.has(command.id)) return command.id
  return state.volume?.id ?? (command.type === 'found' ? command.id : '')
}

function eventOf(command: CatalogCommand, volume: string): AuditEvent {
  const name = volumeNameOf(volume)
  const fields: Readonly<Record<string, unknown>> = command
  const places = [fields['place'], fields['from'], fields['to']].filter((one) => typeof one === 'object') as Place[]
  if (command.type === 'put-key' && command.source.type === 'copy') places.push({ path: command.source.key })
  const steps = command.type === 'merge' ? command.changes.filter(({ action }) => action.type !== 'keep') : []
  places.push(...steps.flatMap(({ from, place }) => (from ? [from, place] : [place])))
  if (typeof fields['key'] === 'string') places.push({ path: fields['key'] })
  const paths = places.map(({ at, path }) => `${name}:${at === undefined ? '' : `#${at}`}/${path.replace(/^\/+/, '')}`)
  const details = DETAILS.filter((key) => fields[key] !== undefined).map((key) => `${key}=${String(fields[key])}`)
  if ((command.type === 'set' || (command.type === 'amend' && 'metadata' in command)) && command.mode !== undefined)
    details.push(`mode=${command.mode.toString(8)}`)
  details.push(...steps.map(({ action }) => action.type))
  if (command.type === 'set-access') details.push(JSON.stringify(command.changes))
  if (command.type === 'set-group')
    details.push(...command.given.map((id) => `+${id}`), ...command.gone.map((id) => `-${id}`))
  return {
    action: ACTIONS[command.type] ?? `fs.${command.type}`,
    object: paths.join(' -> ') || name,
    detail: details.join(' '),
  }
}
