import { existsSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'
import { runProgram } from '../../lib/common/index.ts'
import type { GpuLoad, GpuProcess } from '../../overlay/contract/index.ts'
import type { GpuDevice } from '../../overlay/index.ts'
import { listNames, readText } from './kernel-files.ts'
import { run } from './run.ts'

const MIB = 1_048_576
/** Where WSL2 keeps nvidia-smi. A service's PATH does not include it. */
const WSL_DIRECTORY = 'usr/lib/wsl/lib'

interface SmiOptions {
  readonly path: string
  readonly root: string
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

/** What one source knows about a card. `minor` is the number of its file in /dev, which may differ from `index`. */
interface Card {
  readonly index: number
  readonly uuid?: string | undefined
  readonly model?: string | undefined
  readonly memoryBytes?: number | undefined
  readonly minor?: number | undefined
  readonly driver?: string | undefined
  readonly capability?: number | undefined
}

/** Queries nvidia-smi. One unknown field fails a whole query, so each query has a simpler fallback. */
export class NvidiaSmi {
  readonly #program: string
  readonly #options: SmiOptions
  /** Describes why `list` found no card. */
  failure = 'nvidia-smi lists no GPU'
  /** Whether a query has timed out since `list` began, so that its result may lack cards or details. */
  hasTimedOut = false

  private constructor(program: string, options: SmiOptions) {
    this.#program = program
    this.#options = options
  }

  static find(options: SmiOptions): NvidiaSmi | undefined {
    const directories = [...options.path.split(delimiter).filter(Boolean), join(options.root, WSL_DIRECTORY)]
    const program = directories.map((directory) => resolve(directory, 'nvidia-smi')).find(existsSync)
    return program === undefined ? undefined : new NvidiaSmi(program, options)
  }

  /** Lists the devices, with a partitioned card's MIG instances in its place. Returns undefined if no card is found. */
  async list(): Promise<GpuDevice[] | undefined> {
    this.hasTimedOut = false
    const [queried, listing] = await Promise.all([this.#queryCards(), this.#run('-L')])
    const listed = parseListing(listing)
    const found = queried.length > 0 ? queried : listed
    if (found.length === 0) return undefined
    const { root } = this.#options
    const known = readDriverCards(root)
    const hasMig = listed.some(({ instances }) => instances.length > 0)
    const versions = await this.#queryVersions()
    const table = hasMig ? await this.#run() : ''
    // CUDA loads this module on first use, but an isolated unit lacks the privileges.
    if (known.length > 0 && !existsSync(join(root, 'dev/nvidia-uvm')))
      await run('nvidia-modprobe', ['-u', '-c=0'], this.#options)
    return found.flatMap((card) => {
      const { uuid = card.uuid, instances = [] } = listed.find(({ index }) => index === card.index) ?? {}
      const { minor = card.index } = known.find((one) => uuid && one.uuid === uuid) ?? known[card.index] ?? {}
      const device = deviceOf({ ...card, uuid, minor, ...versions.get(card.index) })
      // With MIG, CUDA's numbering no longer follows that of nvidia-smi.
      if (instances.length === 0) return hasMig && uuid ? { ...device, selector: uuid } : device
      return instances.map((instance) => migDevice(device, instance, { table, minor, root }))
    })
  }

  /** Returns the load by device id. nvidia-smi reports none for MIG instances, which therefore look idle. */
  async sample(devices: readonly GpuDevice[]): Promise<[string, GpuLoad][]> {
    if (devices.length === 0) return []
    const [rows, processes] = await Promise.all([this.#queryLoads(), this.#queryProcesses()])
    if (rows.length === 0 && processes.length === 0) return []
    return devices.map(({ id, uuid }) => {
      const [, used, utilization] = rows.find(([index]) => index === id) ?? []
      const own = processes.filter((one) => one.uuid === uuid)
      return [id, { usedBytes: bytesOf(used), utilizationPercent: numberOf(utilization), processes: own }]
    })
  }

  async #queryCards(): Promise<Card[]> {
    let rows = (await this.#query('index', 'uuid', 'name', 'memory.total')).filter(startsWithNumber)
    if (rows.length === 0)
      rows = (await this.#query('name', 'memory.total'))
        .filter(([, total = '']) => /^\d|^\[|N\/A/.test(total))
        .map((row, index) => [String(index), '', ...row])
    return rows.map(([index, uuid, name, total]) => ({
      index: Number(index),
      uuid: textOf(uuid),
      model: textOf(name),
      memoryBytes: bytesOf(total),
    }))
  }

  /** Returns each card's driver and compute capability by index. Older drivers do not know the latter. */
  async #queryVersions(): Promise<Map<number, Pick<Card, 'driver' | 'capability'>>> {
    let rows = (await this.#query('index', 'driver_version', 'compute_cap')).filter(startsWithNumber)
    if (rows.length === 0 && !this.hasTimedOut)
      rows = (await this.#query('index', 'driver_version')).filter(startsWithNumber)
    return new Map(
      rows.map(([index, driver = '', capability = '']) => [
        Number(index),
        {
          driver: DRIVER_VERSION.exec(driver)?.[0],
          capability: /^\d+\.\d$/.test(capability) ? Number(capability) : undefined,
        },
      ]),
    )
  }

  async #queryLoads(): Promise<string[][]> {
    const rows = (await this.#query('index', 'memory.used', 'utilization.gpu')).filter(startsWithNumber)
    return rows.length > 0 ? rows : (await this.#query('memory.used')).map((row, index) => [String(index), ...row])
  }

  async #queryProcesses(): Promise<(GpuProcess & { readonly uuid: string })[]> {
    // The name comes last, because it may contain commas.
    const output = await this.#run('--query-compute-apps=gpu_uuid,pid,used_memory,process_name', CSV)
    return rowsOf(output)
      .filter(([, pid]) => numberOf(pid) !== undefined)
      .map(([uuid = '', pid, used, ...name]) => ({
        uuid,
        pid: Number(pid),
        usedBytes: bytesOf(used),
        name: name.join(','),
      }))
  }

  async #query(...fields: string[]): Promise<string[][]> {
    return rowsOf(await this.#run(`--query-gpu=${fields.join(',')}`, CSV)).filter((row) => row.length === fields.length)
  }

  async #run(...words: string[]): Promise<string> {
    const options = { ...this.#options, cwd: '/', awaitsKill: true }
    const { failure, stdout, stderr } = await runProgram(this.#program, words, options)
    if (failure === undefined) return stdout + stderr
    if (failure.startsWith('timed out')) this.hasTimedOut = true
    const message = /\S.{0,160}/.exec(stdout + stderr)?.[0]
    this.failure = message ? `nvidia-smi fails: ${message}` : `nvidia-smi ${failure}`
    return ''
  }
}

const DRIVER_VERSION = /\b\d{3,4}(\.\d{1,4}){1,2}\b/
const CSV = '--format=csv,noheader,nounits'

/** Lists the cards that the kernel driver knows. It does not report their memory, and does not exist under WSL2. */
export function readNvidiaDriver(root: string): GpuDevice[] {
  const driver = DRIVER_VERSION.exec(readText(root, 'proc/driver/nvidia/version'))?.[0]
  return readDriverCards(root).map((card) => deviceOf({ ...card, driver }))
}

/** Reads the driver's cards in the order of their PCI addresses, which nvidia-smi uses too. */
function readDriverCards(root: string): Card[] {
  const directory = join(root, 'proc/driver/nvidia/gpus')
  return listNames(directory).map((address, index) => {
    const text = readText(directory, address, 'information')
    const field = (name: string): string | undefined => new RegExp(`^${name}:\\s*(.*\\S)`, 'm').exec(text)?.[1]
    return { index, uuid: field('GPU UUID'), model: field('Model'), minor: numberOf(field('Device Minor')) }
  })
}

function deviceOf({ index, uuid, model, memoryBytes, minor = index, driver, capability }: Card): GpuDevice {
  return {
    id: String(index),
    vendor: 'nvidia',
    index,
    ...(uuid && { uuid }),
    ...(model && { model }),
    ...(memoryBytes && { memoryBytes }),
    ...(driver && { driver }),
    ...(capability && { capability }),
    selector: String(index),
    files: [`/dev/nvidia${minor}`],
  }
}

interface MigInstance {
  /** The size, such as `1g.10gb`. */
  readonly profile: string
  readonly number: string
  readonly uuid: string
}

/** Parses `nvidia-smi -L`, which has a line per card, followed by an indented line per MIG instance. */
function parseListing(listing: string): (Card & { readonly instances: readonly MigInstance[] })[] {
  const cards = listing.matchAll(/^GPU (\d+): (.*) \(UUID: (.*)\)\r?((?:\n[ \t].*\r?)*)/gm)
  return Array.from(cards, ([, index, model, uuid, rest = '']) => ({
    index: Number(index),
    model,
    uuid,
    instances: Array.from(
      rest.matchAll(/MIG (\S+) +Device +(\d+): \(UUID: (.*)\)/g),
      ([, profile = '', number = '', id = '']) => ({ profile, number, uuid: id }),
    ),
  }))
}

/** Describes a MIG instance. Its exact memory and the ids that name its device files are in nvidia-smi's default table. */
function migDevice(
  { index, model = 'GPU', files, driver, capability }: GpuDevice,
  { profile, number, uuid }: MigInstance,
  { table, minor, root }: { readonly table: string; readonly minor: number; readonly root: string },
): GpuDevice {
  const row = new RegExp(`^\\| +${index} +(\\d+) +(\\d+) +${number} +\\|.*?/ *(\\d+)MiB`, 'm')
  const [, gpuInstance, computeInstance, total] = row.exec(table) ?? []
  const access = new RegExp(`^gpu${minor}/gi${gpuInstance}/(?:ci${computeInstance}/)?access (\\d+)$`, 'gm')
  const capabilities = readText(root, 'proc/driver/nvidia-caps/mig-minors').matchAll(access)
  const memoryBytes = bytesOf(total) ?? Number(/(\d+)gb/.exec(profile)?.[1]) * 1024 * MIB
  return {
    ...deviceOf({ index, uuid, model: `${model} MIG ${profile}`, memoryBytes, driver, capability }),
    id: `${index}.${number}`,
    selector: uuid,
    files: [...files, ...Array.from(capabilities, ([, id]) => `/dev/nvidia-caps/nvidia-cap${id}`)],
  }
}

function rowsOf(output: string): string[][] {
  return (output.match(/.*\S/g) ?? []).map((line) => line.split(',').map((cell) => cell.trim()))
}

function startsWithNumber([first = '']: readonly string[]): boolean {
  return /^\d+$/.test(first)
}

/** Returns undefined for a placeholder such as `[N/A]` or `[Not Supported]`. */
function textOf(cell = ''): string | undefined {
  return /^(\[.*\]|N\/A|)$/.test(cell) ? undefined : cell
}

function numberOf(cell = ''): number | undefined {
  return /^\d/.test(cell) ? Number.parseInt(cell, 10) : undefined
}

function bytesOf(cell: string | undefined): number | undefined {
  const mebibytes = numberOf(cell)
  return mebibytes === undefined ? undefined : mebibytes * MIB
}
