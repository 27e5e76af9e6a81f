import { RoostError, type ApplyContext, type PeerId } from '../../../overlay/index.ts'
import { ROLLOUTS_COUNT_MAX, VERSION_BYTES_MAX, VERSIONS_COUNT_MAX } from './limits.ts'
import type { CommandOf, FleetCommand, Row, Slot, SnapshotRow } from './messages.ts'
import { controlOf, forgottenOf, versionOf, type Signed } from './orders.ts'
import { RepairPermits, type RepairReply } from './repair/index.ts'
import { requireTargetsCount, Rollout } from './rollout.ts'

const PARTS_COUNT_MAX = 256

type Upload = CommandOf<'store' | 'start'>

interface Version {
  readonly version: number
  readonly signed: Signed
  readonly chunks: Uint8Array[]
}

/** The state of the fleet's group. Nothing in it expires, because a silent machine may still be acting. */
export class FleetState {
  versions: Version[] = []
  rollouts: Rollout[] = []
  readonly slots = new Map<PeerId, Slot>()
  repairs = new RepairPermits()
  /** Counts the draws on the budget: slots, approvals and repair permits that drain. */
  epoch = 0
  /** The parts of one unfinished upload of each type. */
  #uploads: { readonly peer: PeerId; readonly command: Upload }[] = []

  /** The rollout that has neither completed nor been cancelled. There is at most one. */
  get open(): Rollout | undefined {
    return this.rollouts.find(({ isOpen }) => isOpen)
  }

  rollout(id: number): Rollout {
    const found = this.rollouts.find(({ order }) => order.id === id)
    if (!found) throw new RoostError('ROLLOUT_NOT_FOUND', `rollout ${id} not found`)
    return found
  }

  holders(): Row<'holders'>[] {
    const holders = new Map<PeerId, Row<'holders'>['phase']>(this.repairs.drained().map((node) => [node, 'draining']))
    for (const node of this.repairs.down()) holders.set(node, 'updating')
    for (const { node, phase, rollout } of this.slots.values()) {
      // A slot outlives a cancelled rollout, and the admin then skips the machine in the next one.
      const isSkipped = this.rollouts.some(
        ({ order, targets }) => order.id >= rollout && targets.get(node)?.state === 'skipped',
      )
      if (phase === 'updating') holders.set(node, isSkipped ? 'abandoned' : phase)
      else if (!holders.has(node)) holders.set(node, phase)
    }
    return Array.from(holders, ([node, phase]) => ({ node, phase }))
  }

  /** Lists a rollout's slots, except those of machines that an admin has skipped. */
  batchOf({ order, targets }: Rollout): Slot[] {
    return [...this.slots.values()].filter(
      ({ rollout, node }) => rollout === order.id && targets.get(node)?.state !== 'skipped',
    )
  }

  /** Applies a command. `grant` and `approve` return their log index, or 0 if they are out of date. */
  apply(command: FleetCommand, { peer, index }: Pick<ApplyContext, 'peer' | 'index'>): number | RepairReply {
    switch (command.type) {
      case 'repair':
        return this.#repair(peer, command)
      case 'grant':
      case 'approve':
        return this.#draw(command, index) ? index : 0
      case 'store':
        this.#store(command, this.#stage(command, peer))
        break
      case 'start':
        this.#start(command, this.#stage(command, peer))
        break
      case 'control':
        this.rollout(controlOf(command.signed).id).control(command.signed)
        break
      case 'forget-repair':
        this.repairs.forget(forgottenOf(command.signed).node)
        break
      case 'join':
        this.rollout(command.rollout).join(peer, command.name)
        break
      case 'miss': {
        const rollout = this.rollout(command.rollout)
        for (const node of command.nodes) if (rollout.wants(node)) rollout.mark(node, 'missed')
        break
      }
      case 'release':
        for (const ended of command.ended) this.#release(ended)
    }
    this.open?.completeIfFinished()
    return index
  }

  /** Yields the state as immutable rows. Read them all before the next command. */
  *rows(): Generator<SnapshotRow, void, void> {
    yield { type: 'epoch', epoch: this.epoch }
    for (const { signed, chunks } of this.versions) {
      yield { type: 'version', signed }
      for (const bytes of chunks) yield { type: 'chunk', bytes }
    }
    for (const { signed, progress, targets } of this.rollouts) {
      yield { type: 'rollout', signed, progress }
      for (const target of targets.values()) yield { type: 'target', target }
    }
    for (const slot of this.slots.values()) yield { type: 'slot', slot }
    for (const record of this.repairs.snapshot()) yield { type: 'repair', record }
    for (const upload of this.#uploads) yield { type: 'upload', ...upload }
  }

  load(rows: readonly SnapshotRow[]): void {
    for (const row of rows) {
      if (row.type === 'epoch') this.epoch = row.epoch
      if (row.type === 'version')
        this.versions.push({ version: versionOf(row.signed).version, signed: row.signed, chunks: [] })
      if (row.type === 'chunk') this.versions.at(-1)?.chunks.push(row.bytes)
      if (row.type === 'rollout') this.rollouts.push(new Rollout(row.signed, row.progress))
      if (row.type === 'target') this.rollouts.at(-1)?.targets.set(row.target.id, row.target)
      if (row.type === 'slot') this.slots.set(row.slot.node, row.slot)
      if (row.type === 'upload') this.#uploads.push({ peer: row.peer, command: row.command })
    }
    const records = rows.flatMap((row) => (row.type === 'repair' ? [row.record] : []))
    this.repairs = new RepairPermits([...this.repairs.snapshot(), ...records])
  }

  /** Returns the parts of an upload so far. A first part replaces any unfinished upload. */
  #stage<Part extends Upload>(command: Part, peer: PeerId): Part[] {
    const { type, signed, part, isLast } = command
    const earlier = this.#uploads.filter((upload) => upload.command.type === type && part > 0)
    const isOwn = earlier.every(
      (upload) => upload.peer === peer && upload.command.signed.signature.join() === signed.signature.join(),
    )
    if (part >= PARTS_COUNT_MAX) throw new RoostError('MESSAGE_TOO_LARGE', 'the upload has too many parts')
    if (!isOwn || earlier.length !== part) throw overtaken()
    const parts = [...earlier, { peer, command }]
    this.#uploads = [...this.#uploads.filter((upload) => upload.command.type !== type), ...(isLast ? [] : parts)]
    return parts.map((upload) => upload.command as Part)
  }

  #store({ signed, isLast }: Upload, parts: readonly CommandOf<'store'>[]): void {
    const [{ version }, chunks] = [versionOf(signed), parts.map(({ bytes }) => bytes)]
    if (version !== (this.versions.at(-1)?.version ?? 0) + 1) throw overtaken()
    if (chunks.reduce((sum, { length }) => sum + length, 0) > VERSION_BYTES_MAX)
      throw new RoostError('MESSAGE_TOO_LARGE', `a version of the profiles has at most ${VERSION_BYTES_MAX} bytes`)
    if (!isLast) return
    const deployed = this.rollouts.map(({ order: { change } }) => change.type === 'profile' && change.version)
    this.versions = [...this.versions, { version, signed, chunks }].filter(
      (stored) => stored.version > version - VERSIONS_COUNT_MAX || deployed.includes(stored.version),
    )
  }

  #start({ signed, isLast }: Upload, parts: readonly CommandOf<'start'>[]): void {
    const [rollout, targets, open] = [new Rollout(signed), parts.flatMap((part) => part.targets), this.open]
    this.#requireStartable(rollout)
    requireTargetsCount(targets.length)
    if (!isLast) return
    for (const target of targets) {
      const hasFailed = open?.targets.get(target.id)?.state === 'failed'
      rollout.targets.set(target.id, { ...target, state: hasFailed ? 'retrying' : 'pending' })
    }
    open?.setMode('cancelled')
    if (this.rollouts.length >= ROLLOUTS_COUNT_MAX) this.#dropRollout()
    this.rollouts.push(rollout)
    this.epoch++
  }

  #requireStartable({ order: { id, change }, signed }: Rollout): void {
    const [last, open] = [this.rollouts.at(-1), this.open]
    if (open && (open.state !== 'failed' || open.order.change.type !== change.type))
      throw new RoostError('CONFLICT', `rollout ${open.order.id} has not ended (${open.state})`, {
        hint: 'follow it with `roost fleet rollout status --watch`, or end it with `roost fleet rollout cancel`',
      })
    if (id !== (last?.order.id ?? 0) + 1) throw overtaken()
    // Machines compare orders by date, because `roost recover` can lose rollouts and so reuse their numbers.
    if (last && signed.statement.atMs <= last.signed.statement.atMs)
      throw new RoostError('CONFLICT', `the request is dated before rollout ${last.order.id}`, {
        hint: "check this machine's clock, and try again",
      })
    if (change.type === 'profile' && !this.versions.some(({ version }) => version === change.version))
      throw new RoostError('USAGE', `version ${change.version} is not stored`, { hint: 'see `roost fleet history`' })
  }

  /** Drops the oldest rollout without slots, preferring one that no late machine needs. */
  #dropRollout(): void {
    const busy = new Set(Array.from(this.slots.values(), ({ rollout }) => rollout))
    const idle = this.rollouts.filter(({ order }) => !busy.has(order.id))
    const newest = new Map(this.rollouts.filter((one) => one.isDeployment).map((one) => [one.order.where, one]))
    const dropped = idle.find((one) => newest.get(one.order.where) !== one) ?? idle[0]
    this.rollouts = this.rollouts.filter((one) => one !== dropped)
  }

  #draw({ type, rollout: id, nodes, epoch }: CommandOf<'grant' | 'approve'>, index: number): boolean {
    const rollout = this.rollout(id)
    const isReady = (node: PeerId): boolean =>
      rollout.wants(node) && this.slots.get(node)?.rollout === (type === 'grant' ? undefined : id)
    if (epoch !== this.epoch || !nodes.every(isReady)) return false
    const phase = type === 'grant' ? 'draining' : 'updating'
    for (const node of nodes)
      this.slots.set(node, { node, number: this.slots.get(node)?.number ?? index, rollout: id, phase })
    this.epoch++
    return true
  }

  #release({ node, slot: number, outcome }: CommandOf<'release'>['ended'][number]): void {
    const slot = this.slots.get(node)
    if (slot?.number !== number) return
    const rollout = this.rollout(slot.rollout)
    this.slots.delete(node)
    rollout.record(node, outcome)
    if (outcome.state !== 'done' || rollout.order.change.type !== 'profile') return
    for (const older of this.rollouts)
      if (older.isDeployment && older.order.id < slot.rollout && older.targets.get(node)?.state !== 'done')
        older.mark(node, 'skipped', `updated by rollout ${slot.rollout}`)
  }

  #repair(node: PeerId, { wanted, epoch, objection }: CommandOf<'repair'>): RepairReply {
    const countDraws = (): number => this.repairs.drained().length + this.repairs.down().length
    const [slot, drawsCount] = [this.slots.get(node), countDraws()]
    const reply = this.repairs.request(node, wanted, ({ drains, mayGoDown }) => {
      // The jobs for which a drain waits may be hanging on the very failure that needs the repair.
      if (slot && (slot.phase === 'updating' || mayGoDown)) return `rollout ${slot.rollout} is changing this machine`
      if (!drains) return undefined
      return epoch === this.epoch ? objection : 'another machine has just gone out of service'
    })
    if (countDraws() > drawsCount) this.epoch++
    return reply
  }
}

function overtaken(): RoostError {
  return new RoostError('CONFLICT', 'another request has changed the fleet in the meantime', {
    hint: 'check `roost fleet history` and `roost fleet rollout ls`, and try again',
  })
}
