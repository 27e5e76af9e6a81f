import { appendFile } from 'node:fs/promises'
import type { GridFiles, PublishedFile } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { missingOutputs } from '../../disk/index.ts'
import { openVolumeFor, listOutputs, openOutput, OUTPUT_FILES_MAX, type BackEnd } from '../../execution/index.ts'
import { parseUnitId, volumePathOf, type Publisher, type UnitId, type UnitOrder } from '../../protocol/index.ts'

/** Copies units' output files to volumes, with the permissions of the job's owner. */
export class PublishedOutputs implements Publisher {
  readonly #files: GridFiles
  readonly #launcher: Pick<BackEnd, 'directoryOf'>
  readonly #underWay = new Map<UnitId, AbortController>()

  constructor(files: GridFiles, launcher: Pick<BackEnd, 'directoryOf'>) {
    this.#files = files
    this.#launcher = launcher
  }

  async publish(order: UnitOrder): Promise<void> {
    const { unitId, outputs } = order
    const { volume, path } = volumePathOf(order.publishTo!)!
    const { jobId, attempt, index } = parseUnitId(unitId)!
    const directory = this.#launcher.directoryOf(unitId)
    const stopped = new AbortController()
    this.#underWay.set(unitId, stopped)
    try {
      await openVolumeFor(order, volume, this.#files).publish({
        directory: path,
        by: `${jobId}.${index}`,
        turn: attempt,
        files: filesIn(directory.work, outputs, directory.stream('stderr')),
        signal: stopped.signal,
      })
    } finally {
      this.#underWay.delete(unitId)
    }
  }

  stop(unitId: UnitId): void {
    this.#underWay.get(unitId)?.abort()
  }
}

async function* filesIn(
  sandbox: string,
  patterns: readonly string[],
  stderr: string,
): AsyncGenerator<PublishedFile, void, void> {
  const { files, isWhole: isComplete, skipped = [] } = await listOutputs(sandbox, patterns)
  if (!isComplete)
    throw new RoostError(
      'UNIT_FAILED',
      `\`stage.out\` matches more than ${OUTPUT_FILES_MAX} files; pack them into an archive`,
    )
  for (const { name, reason, isError } of skipped) {
    const message = `output ${JSON.stringify(name)} cannot be copied to the volume: ${reason}`
    if (isError) throw new RoostError('UNIT_FAILED', message)
    await appendFile(stderr, `roost: ${message}\n`)
  }
  for (const name of missingOutputs(patterns, [...files, ...skipped]))
    await appendFile(stderr, `roost: output file ${JSON.stringify(name)} was not found\n`)
  for (const { name } of files) {
    const handle = await openOutput(sandbox, patterns, name)
    try {
      const { mode } = await handle.stat()
      yield { name, mode: (mode & 0o100) === 0 ? 0o644 : 0o755, bytes: handle.createReadStream({ autoClose: false }) }
    } finally {
      await handle.close()
    }
  }
}
