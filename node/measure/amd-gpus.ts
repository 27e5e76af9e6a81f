import { join } from 'node:path'
import type { GpuLoad } from '../../overlay/contract/index.ts'
import type { GpuDevice } from '../../overlay/index.ts'
import { listNames, readText } from './kernel-files.ts'

export interface AmdCard {
  readonly device: GpuDevice
  /** The card's directory in /sys. */
  readonly directory: string
}

const AMD_VENDOR = '0x1002'
/** The most system memory that firmware sets aside for integrated graphics by default. */
const INTEGRATED_BYTES_MAX = 2 * 1024 ** 3

/** Lists the discrete AMD cards. They are numbered as ROCm numbers them, which counts integrated graphics too. */
export function readAmdCards(root: string): AmdCard[] {
  const drm = join(root, 'sys/class/drm')
  const directories = numbered(listNames(drm), 'card')
    .map((name) => join(drm, name, 'device'))
    .filter((directory) => readText(directory, 'vendor') === AMD_VENDOR)
  const rocmOrder = readRocmOrder(root)
  return directories.flatMap((directory, position) => {
    const renderNodes = numbered(listNames(directory, 'drm'), 'renderD')
    const index = rocmOrder.length > 0 ? rocmOrder.findIndex((name) => renderNodes.includes(name)) : position
    const memoryBytes = Number(readText(directory, 'mem_info_vram_total'))
    if (index === -1 || isIntegrated(directory, memoryBytes)) return []
    const device: GpuDevice = {
      id: `amd${index}`,
      vendor: 'amd',
      index,
      model: readText(directory, 'product_name') || lookUpModel(root, directory),
      ...(memoryBytes > 0 && { memoryBytes }),
      selector: String(index),
      files: renderNodes.map((name) => `/dev/dri/${name}`),
    }
    return [{ device, directory }]
  })
}

export function sampleAmdCard({ directory }: AmdCard): GpuLoad {
  const [usedBytes, utilizationPercent] = ['mem_info_vram_used', 'gpu_busy_percent'].map((name) => {
    const text = readText(directory, name)
    return /^\d+$/.test(text) ? Number(text) : undefined
  })
  return { usedBytes, utilizationPercent, processes: [] }
}

/** Returns the render nodes of the GPUs in the compute driver's topology, which also lists CPUs. */
function readRocmOrder(root: string): string[] {
  const nodes = join(root, 'sys/class/kfd/kfd/topology/nodes')
  return numbered(listNames(nodes), '').flatMap((node) => {
    const minor = /^drm_render_minor ([1-9]\d*)$/m.exec(readText(nodes, node, 'properties'))?.[1]
    return minor === undefined ? [] : `renderD${minor}`
  })
}

/**
 * Recognises integrated graphics. They have no memory chips whose vendor could be named, and either little memory or a
 * sensor for the northbridge's voltage.
 */
function isIntegrated(directory: string, memoryBytes: number): boolean {
  if (!['', 'unknown'].includes(readText(directory, 'mem_info_vram_vendor'))) return false
  const labels = listNames(directory, 'hwmon').map((name) => readText(directory, 'hwmon', name, 'in1_label'))
  return memoryBytes <= INTEGRATED_BYTES_MAX || labels.includes('vddnb')
}

/** Looks up a card in libdrm's table, because only server cards report their own name. */
function lookUpModel(root: string, directory: string): string {
  const [device, revision] = ['device', 'revision'].map((name) => readText(directory, name).slice(2).toUpperCase())
  const rows = readText(root, 'usr/share/libdrm/amdgpu.ids')
    .split('\n')
    .map((line) => line.split(/,\s*/))
  return rows.find((row) => row[0] === device && row[1] === revision)?.[2] ?? 'AMD GPU'
}

/** Returns the names that consist of a prefix and a number, in numeric order. */
function numbered(names: readonly string[], prefix: string): string[] {
  return names
    .filter((name) => new RegExp(`^${prefix}\\d+$`).test(name))
    .sort((one, other) => Number(one.slice(prefix.length)) - Number(other.slice(prefix.length)))
}
