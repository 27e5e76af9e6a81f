import { existsSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { Flusher } from '../../../lib/common/disk/index.ts'
import { diskError } from '../../data/disk/index.ts'
import {
  elementIdOf,
  elementOrderOf,
  submittedIdOf,
  unitIdOf,
  withoutVolumeKeys,
  type JobId,
  type JournaledOutcome,
  type RangeJournal,
  type RecoveredJournal,
  type UnitId,
  type UnitOrder,
} from '../../protocol/index.ts'
import { flushUnit, holdsMergedElements, mayBeTruncated } from '../results/index.ts'
import type { Remover } from '../system/index.ts'
import { BOOT_ID, JOURNAL_SUFFIX, RUNNER_NAME, UnitDirectory, type Takeover } from '../unit-directory.ts'
import { JournalFile } from './journal-file.ts'
import { JournaledElement } from './journaled-element.ts'
import { suitsRunners } from './runner-command.ts'
import { readLastRequest } from './runner-link.ts'
import { elementOf, RunnerPool } from './runner-pool.ts'
import type { RunnerHost } from './runner.ts'

/** Follows the id in the name of the directory of an element that was copied out of its journal. */
const COPY_SUFFIX = '.00000000'

interface JournalsHost extends RunnerHost {
  /** The parent of the unit directories. */
  readonly root: string
  readonly remover: Remover
  /** Adds the directory of an ended unit to the launcher. */
  adopt(unitId: UnitId, directory: UnitDirectory): void
  /** Kills and deletes an idle runner of an earlier daemon. */
  discard(directory: UnitDirectory): Promise<void>
}

/** Creates, recovers and reads the journals on this node. */
export class Journals {
  readonly #host: JournalsHost
  /** Each array's journals, by their ids. */
  readonly #files = new Map<JobId, Map<UnitId, JournalFile>>()
  readonly #pools = new Set<RunnerPool>()
  /** The elements of each open journal that have been given directories, which are flushed when it closes. */
  readonly #copiedOut = new WeakMap<JournalFile, Map<UnitId, UnitDirectory>>()
  readonly #flusher = new Flusher()
  /** The last element that was written or read. Readers ask for it repeatedly, and then for its neighbours. */
  #last: { readonly file: JournalFile; readonly element: JournaledElement } | undefined

  constructor(host: JournalsHost) {
    this.#host = host
  }

  async open(id: UnitId, template: UnitOrder): Promise<RangeJournal | undefined> {
    if (!suitsRunners(template)) return undefined
    // A journal outlives its job, and only the runners use volumes.
    const order = withoutVolumeKeys(template)
    const file = await JournalFile.create(join(this.#host.root, id + JOURNAL_SUFFIX), order).catch(
      (thrown: unknown) => {
        throw diskError(thrown, 'cannot create a journal for array elements', 'STORE_FAILED')
      },
    )
    this.#add(id, file)
    const pool: RunnerPool = new RunnerPool(id, file, {
      ...this.#host,
      extract: (unitId) => this.#host.adopt(unitId, this.#extractAsUnit(unitId, file)),
      onRecorded: (record, data) => {
        this.#last = {
          file,
          element: new JournaledElement(elementOrderOf(order, record.element), record, Buffer.concat(data)),
        }
      },
      close: () => {
        this.#pools.delete(pool)
        return this.#close(file)
      },
    })
    this.#pools.add(pool)
    return pool
  }

  /** Reads an ended element. */
  find(unitId: UnitId): JournaledElement | undefined {
    const last = this.#last
    if (last?.element.order.unitId === unitId) return last.element
    const [files, index] = [this.#files.get(submittedIdOf(unitId)), elementOf(unitId)]
    if (!files || index === undefined) return undefined
    const likely = last && submittedIdOf(last.element.order.unitId) === submittedIdOf(unitId) ? last : undefined
    for (const file of [...(likely ? [likely.file] : []), ...[...files.values()].reverse()]) {
      const found = file.readExit(index)
      const order = found && (likely?.element.order ?? file.readHeader()?.order)
      if (!found || !order) continue
      this.#last = { file, element: new JournaledElement(elementOrderOf(order, index), found.record, found.data) }
      return this.#last.element
    }
    return undefined
  }

  /** Returns a directory for the readers that need real files. It is made on demand, and deleted with its journal. */
  directoryOf(unitId: UnitId): UnitDirectory | undefined {
    if (!this.find(unitId)) return undefined
    const parent = join(this.#last!.file.path, 'extracted')
    mkdirSync(parent, { recursive: true, mode: 0o700 })
    return this.#extract(unitId, join(parent, unitId))
  }

  /** Lists the ended elements in all journals of an array. */
  unitsOf(arrayId: JobId): UnitId[] {
    return [...(this.#files.get(arrayId)?.keys() ?? [])].flatMap((id) => [...(this.unitsIn(id) ?? [])])
  }

  /** Lists the ended elements in a journal. Returns undefined for any other id. */
  unitsIn(id: UnitId): Iterable<UnitId> | undefined {
    const file = this.#fileOf(id)
    return file && unitIdsOf(submittedIdOf(id), file.elements())
  }

  /** Deletes a journal. Does nothing for any other id. */
  async forget(id: UnitId): Promise<void> {
    const [file, files] = [this.#fileOf(id), this.#files.get(submittedIdOf(id))]
    if (!file || !files) return
    files.delete(id)
    if (files.size === 0) this.#files.delete(submittedIdOf(id))
    this.#last = undefined
    await this.#host.remover.remove(file.path)
  }

  stop(): void {
    for (const pool of this.#pools) pool.stop()
  }

  /** Makes ordinary units of all elements that are not settled. `names` lists the root directory. */
  async recover(names: readonly string[]): Promise<RecoveredJournal[]> {
    const { root } = this.#host
    const [journals, present] = [[] as RecoveredJournal[], new Set(names)]
    for (const name of names.filter((one) => one.endsWith(JOURNAL_SUFFIX))) {
      const [id, file] = [name.slice(0, -JOURNAL_SUFFIX.length), new JournalFile(join(root, name))]
      this.#add(id, file)
      journals.push({
        id,
        writtenAtMs: file.writtenAtMs,
        close: () => this.#close(file),
        ...(await this.#replay(file, present)),
      })
    }
    const takeovers: Takeover[] = []
    for (const name of names.filter((one) => one.startsWith(`${RUNNER_NAME}.`))) {
      const directory = new UnitDirectory(join(root, name))
      const takeover = directory.readTakeover() ?? this.#takeOver(directory)
      if (takeover) takeovers.push(takeover)
      else await this.#host.discard(directory)
    }
    return journals.map((journal) => {
      const file = this.#fileOf(journal.id)!
      const order = file.isClosed ? undefined : file.readHeader()?.order
      if (!order) return journal
      const running = takeovers.filter((one) => one.journal === journal.id)
      const orders = running.map(({ unitId }) => ({ order: elementOrderOf(order, elementOf(unitId)!) }))
      return { ...journal, unsettled: [...journal.unsettled, ...orders] }
    })
  }

  async #replay(
    file: JournalFile,
    names: ReadonlySet<string>,
  ): Promise<Pick<RecoveredJournal, 'unsettled' | 'inDoubt'>> {
    const header = file.isClosed ? undefined : file.readHeader()
    if (!header) return { unsettled: [], inDoubt: new Map() }
    const [claims, outcomes] = [new Map<number, number>(), new Map<number, JournaledOutcome>()]
    const copied = new Set<UnitId>()
    for (const record of file.replay()) {
      if (record.type === 'claim') for (const element of record.elements) claims.set(element, record.range)
      if (record.type === 'exit') {
        outcomes.set(record.element, record.outcome)
        const unitId = unitIdOf(elementIdOf(submittedIdOf(header.order.jobId), record.element), 1, 0)
        if (names.has(unitId + COPY_SUFFIX)) copied.add(unitId)
      }
      for (const element of record.type === 'settled' ? record.elements : []) {
        claims.delete(element)
        outcomes.delete(element)
      }
    }
    await file.sync().finally(() => file.release())
    const unsettled = [...outcomes].map(([index, outcome]) => ({ order: elementOrderOf(header.order, index), outcome }))
    // An element that cannot be extracted, as on a full disk, stays readable for as long as its journal.
    for (const unitId of new Set([...copied, ...unsettled.map(({ order }) => order.unitId)]))
      this.#attempt(unitId, () => {
        if (copied.has(unitId)) this.#removeIfTruncated(unitId)
        this.#extractAsUnit(unitId, file)
      })
    // Within one boot, the runners' requests show every start. They are not synced.
    const inDoubt = header.bootId === BOOT_ID ? [] : [...claims.keys()].filter((element) => !outcomes.has(element))
    return { unsettled, inDoubt: Map.groupBy(inDoubt, (element) => claims.get(element)!) }
  }

  /** Gives a runner to the element that it was running when its daemon died, if there is one. */
  #takeOver(directory: UnitDirectory): Takeover | undefined {
    const [request, record] = [readLastRequest(directory), directory.readOrder()]
    if (!request || !record?.isFromThisBoot || !this.#fileOf(request.journal) || this.find(request.unitId))
      return undefined
    directory.writeTakeover(request)
    return request
  }

  #attempt(unit: UnitId, action: () => void): void {
    try {
      action()
    } catch (cause) {
      this.#host.log.warn({ unit, cause }, 'failed to copy an array element out of its journal')
    }
  }

  async #close(file: JournalFile): Promise<void> {
    const flushes = [...(this.#copiedOut.get(file) ?? [])].map(async ([unit, directory]) => {
      const order = directory.readOrder()?.order
      if (!order) return
      await flushUnit(order, directory, this.#flusher).catch((cause: unknown) =>
        this.#host.log.warn({ unit, cause }, 'failed to flush the results of a unit'),
      )
    })
    this.#copiedOut.delete(file)
    await Promise.all(flushes)
    await file.close()
  }

  /** Removes an element's directory if a power cut may have damaged it, unless others were merged into it. */
  #removeIfTruncated(unitId: UnitId): void {
    const directory = new UnitDirectory(join(this.#host.root, unitId + COPY_SUFFIX))
    const isSuspect = !directory.readOrder() || mayBeTruncated(directory)
    if (isSuspect && !holdsMergedElements(unitId, directory.path)) directory.remove()
  }

  #extractAsUnit(unitId: UnitId, file: JournalFile): UnitDirectory {
    const directory = this.#extract(unitId, join(this.#host.root, unitId + COPY_SUFFIX))
    const copies = this.#copiedOut.get(file) ?? new Map<UnitId, UnitDirectory>()
    this.#copiedOut.set(file, copies.set(unitId, directory))
    return directory
  }

  #extract(unitId: UnitId, path: string): UnitDirectory {
    try {
      if (!existsSync(path)) this.find(unitId)?.extract(path, this.#last!.file.path)
      return new UnitDirectory(path)
    } catch (thrown) {
      throw diskError(thrown, `cannot copy unit ${unitId} out of its journal`, 'STORE_FAILED')
    }
  }

  #fileOf(id: UnitId): JournalFile | undefined {
    return this.#files.get(submittedIdOf(id))?.get(id)
  }

  #add(id: UnitId, file: JournalFile): void {
    const files = this.#files.get(submittedIdOf(id)) ?? new Map<UnitId, JournalFile>()
    this.#files.set(submittedIdOf(id), files.set(id, file))
  }
}

function* unitIdsOf(arrayId: JobId, elements: Iterable<number>): Generator<UnitId, void, void> {
  for (const element of elements) yield unitIdOf(elementIdOf(arrayId, element), 1, 0)
}
