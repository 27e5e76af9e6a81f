import { appendFile } from 'node:fs/promises'
import type { PublishedFile } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { missingOutputs, missingOutputsText } from '../../data/disk/index.ts'
import {
  copiedModes,
  transferLimitsOf,
  openVolumeFor,
  listOutputs,
  openOutput,
  OUTPUT_FILES_MAX,
  type BackEnd,
} from '../../execution/index.ts'
import {
  parseUnitId,
  urlBelow,
  volumePathOf,
  type Publisher,
  type UnitId,
  type UnitOrder,
} from '../../protocol/index.ts'
import { Uploader, type UploadDependencies } from './uploader.ts'

/** Copies units' output files to volumes and URLs, with the permissions of the job's owner. */
export class PublishedOutputs implements Publisher {
  readonly #dependencies: UploadDependencies
  readonly #launcher: Pick<BackEnd, 'directoryOf'>
  readonly #underWay = new Map<UnitId, AbortController>()

  constructor(dependencies: UploadDependencies, launcher: Pick<BackEnd, 'directoryOf'>) {
    this.#dependencies = dependencies
    this.#launcher = launcher
  }

  async publish(logged: UnitOrder): Promise<void> {
    const { unitId, publishTo, uploads = [] } = logged
    const place = volumePathOf(publishTo ?? '')
    const { jobId, attempt, index } = parseUnitId(unitId)!
    const directory = this.#launcher.directoryOf(unitId)
    // The unit's log has no volume keys.
    const order = { ...logged, loans: directory.readOrder()?.order.loans ?? logged.loans ?? [] }
    const stopped = new AbortController()
    this.#underWay.set(unitId, stopped)
    try {
      const { signal } = stopped
      const files = filesIn(directory.work, order, directory.stream('stderr'))
      const all = [...uploads]
      if (place) {
        const volume = openVolumeFor(order, place.volume, this.#dependencies.files)
        await volume.publish({ directory: place.path, by: `${jobId}.${index}`, turn: attempt, files, signal })
      } else if (publishTo !== undefined)
        for (const { name } of await listChecked(directory.work, order, directory.stream('stderr')))
          all.push({ name, url: urlBelow(publishTo, name) })
      const limits = transferLimitsOf(directory.readConfinement())
      await new Uploader({ ...this.#dependencies, limits }, order, signal).sendAll(directory.work, all)
    } finally {
      this.#underWay.delete(unitId)
    }
  }

  stop(unitId: UnitId): void {
    this.#underWay.get(unitId)?.abort()
  }
}

/** Lists a unit's outputs. Throws if one is missing or would be left behind, and writes lesser problems to its stderr. */
async function listChecked(
  sandbox: string,
  { outputs: patterns, array, count, index, tasks }: UnitOrder,
  stderr: string,
): Promise<readonly { readonly name: string }[]> {
  const { files, isWhole: isComplete, skipped = [] } = await listOutputs(sandbox, patterns)
  if (!isComplete)
    throw new RoostError(
      'UNIT_FAILED',
      `\`stage.out\` matches more than ${OUTPUT_FILES_MAX} files; pack them into an archive`,
    )
  for (const { name, reason, isError } of skipped) {
    const message = `output ${JSON.stringify(name)} cannot be copied: ${reason}`
    if (isError) throw new RoostError('UNIT_FAILED', message)
    await appendFile(stderr, `roost: ${message}\n`)
  }
  const found = [...files, ...skipped].map(({ name }) => name)
  const missing = missingOutputs(patterns, found, !array && (count === 1 || tasks !== undefined))
  // Many parallel programs write their results on the first node only.
  if (missing.length > 0 && index === 0) throw new RoostError('UNIT_FAILED', missingOutputsText(missing))
  return files
}

async function* filesIn(sandbox: string, order: UnitOrder, stderr: string): AsyncGenerator<PublishedFile, void, void> {
  for (const { name } of await listChecked(sandbox, order, stderr)) {
    const handle = await openOutput(sandbox, order.outputs, name)
    try {
      const modes = await copiedModes(sandbox, name, handle)
      yield { name, ...modes, bytes: handle.createReadStream({ autoClose: false }) }
    } finally {
      await handle.close()
    }
  }
}
