import { tmpdir } from 'node:os'
import { dirname } from 'node:path'
import type { GridFiles, Log, PluginCheck } from '../../../overlay/contract/index.ts'
import { RoostError, type Attributes } from '../../../overlay/index.ts'
import { MOUNTS_ATTRIBUTE, pathsOverlap, shorten, type UnitExit, type UnitOrder } from '../../protocol/index.ts'
import type { HostCapabilities } from '../host-capabilities.ts'
import { isBelow } from '../isolation/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import type { Unit } from '../unit.ts'
import { readMountRecord, writeMountRecord } from './mount-record.ts'

interface Dependencies {
  readonly root: string
  readonly log: Log
  readonly files?: GridFiles | undefined
  readonly capabilities?: HostCapabilities
  readonly allowsMounts?: boolean
}

/**
 * Gives units the volumes in their `mounts`. The file plugin mounts each in a private temporary directory, and
 * bubblewrap binds it into the unit's own mount namespace. The daemon therefore never meets a mount when it measures,
 * archives or removes a sandbox.
 */
export class UnitMounts {
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  attributes(): Attributes {
    return this.#problem() === undefined ? { [MOUNTS_ATTRIBUTE]: true } : {}
  }

  checks(): PluginCheck[] {
    const { allowsMounts, files } = this.#dependencies
    const problem = process.platform === 'linux' && allowsMounts && files?.mounts && this.#problem()
    if (!problem) return []
    const hint = 'install fuse3 and bubblewrap and allow access to /dev/fuse, or set plugins.aem.mounts to false'
    return [{ name: 'mounts', state: 'warning', detail: `jobs that mount volumes cannot run here: ${problem}`, hint }]
  }

  /** Returns the reason why this node cannot give a unit its mounts, if there is one. */
  refusalFor({ mounts, container }: UnitOrder): string | undefined {
    if (mounts && container !== undefined && this.#dependencies.capabilities?.isolator?.forContainers)
      return 'this node cannot mount volumes in containers, because its bubblewrap cannot start them'
    if (!mounts) return undefined
    const problem = this.#problem()
    if (problem !== undefined) return `this node cannot mount volumes: ${problem}`
    const data = dirname(this.#dependencies.root)
    const hiding = mounts.find(({ directory }) => pathsOverlap(directory, data) || isBelow(tmpdir(), directory))
    return hiding && `a mount at ${hiding.directory} would hide the unit's own files on this node`
  }

  /** Mounts a unit's volumes. Call it once the sandbox is filled, and call `release` even if it fails. */
  async mount(unit: Unit, directory: UnitDirectory): Promise<void> {
    const refusal = this.refusalFor(unit.order)
    const service = this.#dependencies.files?.mounts
    if (refusal !== undefined || !service)
      throw new RoostError('UNIT_FAILED', refusal ?? 'this node cannot mount volumes')
    await (await import('./mounting.ts')).mountVolumes(unit, directory, service)
  }

  isReleased(directory: UnitDirectory): boolean {
    const record = readMountRecord(directory)
    return record === undefined || record.losses !== undefined
  }

  /** Saves a unit's writes and unmounts its volumes. Returns what may have been lost, and never throws. */
  async release(directory: UnitDirectory): Promise<readonly string[]> {
    const { files, log } = this.#dependencies
    const record = readMountRecord(directory)
    if (!record || record.losses) return record?.losses ?? []
    const losses = await (await import('./mounting.ts')).unmountVolumes(record, files?.mounts)
    try {
      // A fenced mount must not go on trying to save once the exit is reported.
      if (losses.length > 0 && directory.readOrder()?.order.service?.standby) directory.lease(0)
      writeMountRecord(directory, { ...record, losses })
    } catch (cause) {
      log.debug({ cause }, 'failed to record that the volumes of a unit are unmounted')
    }
    return losses
  }

  /** Releases the mounts of a unit that has ended. It has succeeded only if all of its writes were saved. */
  async settle(directory: UnitDirectory, exit: UnitExit): Promise<UnitExit> {
    const losses = await this.release(directory)
    const isSuccess = exit.kind === 'exited' && exit.code === 0
    return isSuccess && losses.length > 0 ? { kind: 'unpublished', reason: shorten(losses.join('; ')) } : exit
  }

  #problem(): string | undefined {
    const { allowsMounts, files, capabilities } = this.#dependencies
    if (!allowsMounts) return 'its settings do not allow it (plugins.aem.mounts)'
    if (!files?.mounts) return 'the file plugin is not running'
    return capabilities?.isolator?.name === 'bubblewrap'
      ? files.mounts.problem()
      : 'bubblewrap is missing or does not work'
  }
}
