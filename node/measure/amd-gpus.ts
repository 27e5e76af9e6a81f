import { join } from 'node:path'
import type { GpuLoad } from '../../overlay/contract/index.ts'
import type { GpuDevice } from '../../overlay/index.ts'
import { listNames, readText } from './kernel-files.ts'

export interface AmdCard {
  readonly device: GpuDevice
  /** The card's directory in /sys. A partition has none, because the load there is that of the whole card. */
  readonly directory?: string
}

/** A GPU or a partition in the compute driver's topology. */
interface ComputeNode {
  readonly index: number
  readonly renderNode: string
  /** The PCI address without its function number, which the partitions of a card have in common. */
  readonly slot: string
  readonly memoryBytes: number
}

const AMD_VENDOR = '0x1002'
/** The most system memory that firmware sets aside for integrated graphics by default. */
const INTEGRATED_BYTES_MAX = 2 * 1024 ** 3

/** Lists the discrete AMD cards or their partitions, numbered as in ROCm, which counts integrated graphics too. */
export function readAmdCards(root: string): AmdCard[] {
  const drm = join(root, 'sys/class/drm')
  const directories = numbered(listNames(drm), 'card')
    .map((name) => join(drm, name, 'device'))
    .filter((directory) => readText(directory, 'vendor') === AMD_VENDOR)
  const nodes = readComputeNodes(root)
  // All partitions of an MI300 but the first are platform devices, without a PCI directory.
  const onPci = new Set(directories.flatMap((directory) => listNames(directory, 'drm')))
  const cardOf = ({ slot, index }: ComputeNode): ComputeNode | undefined =>
    nodes.findLast((node) => node.index <= index && node.slot === slot && onPci.has(node.renderNode))
  return directories.flatMap((directory, position): AmdCard[] => {
    const renderNodes = numbered(listNames(directory, 'drm'), 'renderD')
    const index = nodes.length > 0 ? nodes.findIndex(({ renderNode }) => renderNodes.includes(renderNode)) : position
    const memoryBytes = Number(readText(directory, 'mem_info_vram_total'))
    const partitions = nodes.filter((node) => cardOf(node)?.index === index)
    if (index === -1 || (partitions.length <= 1 && isIntegrated(directory, memoryBytes))) return []
    const device: GpuDevice = {
      id: `amd${index}`,
      vendor: 'amd',
      index,
      model: readText(directory, 'product_name') || lookUpModel(root, directory),
      ...(memoryBytes > 0 && { memoryBytes }),
      selector: String(index),
      files: renderNodes.map((name) => `/dev/dri/${name}`),
    }
    if (partitions.length <= 1) return [{ device, directory }]
    return partitions.map((node) => ({ device: partitionOf(device, node, partitions.length) }))
  })
}

function partitionOf(card: GpuDevice, { index, renderNode, memoryBytes }: ComputeNode, count: number): GpuDevice {
  // Partitions that share their memory may each report all of it.
  const bytes = Math.min(memoryBytes || Infinity, Math.floor((card.memoryBytes ?? Infinity) / count))
  return {
    ...card,
    id: `amd${index}`,
    index,
    ...(bytes < Infinity && { memoryBytes: bytes }),
    selector: String(index),
    files: [`/dev/dri/${renderNode}`],
  }
}

export function sampleAmdCard({ directory }: AmdCard): GpuLoad {
  if (directory === undefined) return { processes: [] }
  const [usedBytes, utilizationPercent] = ['mem_info_vram_used', 'gpu_busy_percent'].map((name) => {
    const text = readText(directory, name)
    return /^\d+$/.test(text) ? Number(text) : undefined
  })
  return { usedBytes, utilizationPercent, processes: [] }
}

/** Returns the GPUs in the compute driver's topology, which also lists CPUs. */
function readComputeNodes(root: string): ComputeNode[] {
  const nodes = join(root, 'sys/class/kfd/kfd/topology/nodes')
  const property = (directory: string, name: string): number =>
    Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(readText(nodes, directory, 'properties'))?.[1] ?? 0)
  return numbered(listNames(nodes), '')
    .filter((node) => property(node, 'drm_render_minor') > 0)
    .map((node, index) => ({
      index,
      renderNode: `renderD${property(node, 'drm_render_minor')}`,
      slot: `${property(node, 'domain')}:${property(node, 'location_id') >> 3}`,
      memoryBytes: property(`${node}/mem_banks/0`, 'size_in_bytes'),
    }))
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
