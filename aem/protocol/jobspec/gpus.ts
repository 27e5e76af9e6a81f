import { parseBytes, shape, evaluate, formatValue, parseExpression, type Shape } from '../../../overlay/index.ts'
import { bytesText, countText } from '../base/index.ts'
import { FieldReader } from './fields/index.ts'

/** The GPUs that each unit of a job needs. */
export interface GpuRequest {
  /** The number of devices. With 0, the unit sees no GPU. */
  readonly count: number
  /** The memory to allocate on each device, which other units may then share. Default: the whole device. */
  readonly memoryBytes?: number
  /** The least total memory that each device must have. */
  readonly minMemoryBytes?: number
  /** Words from the device's name, such as `a100`. Commas separate alternatives. */
  readonly model?: string
}

/** The maximum number of GPUs of one unit or machine. */
export const GPUS_MAX = 256
const MODEL_CHARS_MAX = 128
const MIB = 1_048_576

export const gpuRequest: Shape<GpuRequest> = shape.record({
  count: shape.integer(0, GPUS_MAX),
  memoryBytes: shape.optional(shape.integer(1)),
  minMemoryBytes: shape.optional(shape.integer(1)),
  model: shape.optional(shape.text(MODEL_CHARS_MAX)),
})

/** Parses `gpus`. Returns undefined if it is not set. */
export function readGpus(job: FieldReader): GpuRequest | undefined {
  const value = job.take('gpus')
  if (value === undefined) return undefined
  if (typeof value === 'number') return { count: job.count('gpus', GPUS_MAX, 0)! }
  const table = FieldReader.of(value, ['gpus'], 'expected a number, or `{ count: 2, memory: 16GiB, model: a100 }`')
  const count = table.count('count', GPUS_MAX, 0) ?? 1
  const memoryBytes = readSize(table, 'memory')
  const minMemoryBytes = readSize(table, 'min-memory')
  const model = table.take('model') === undefined ? undefined : table.scalar('model', MODEL_CHARS_MAX)
  table.refuseOthers({})
  if (model !== undefined && alternativesOf(model).some((words) => words.length === 0))
    throw table.fault(['model'], 'expected a model such as `a100`, or alternatives such as `a100,h100`')
  if (count === 0 && (memoryBytes ?? minMemoryBytes ?? model) !== undefined)
    throw table.fault(['count'], 'a GPU model or memory size needs at least 1 GPU')
  return {
    count,
    ...(memoryBytes !== undefined && { memoryBytes }),
    ...(minMemoryBytes !== undefined && { minMemoryBytes }),
    ...(model !== undefined && { model }),
  }
}

/** Reads a memory size. A tiny one is refused, because its unit was probably left out. */
function readSize(table: FieldReader, name: string): number | undefined {
  const parse = (value: unknown): number | undefined => {
    const bytes = parseBytes(value) ?? 0
    return bytes < MIB ? undefined : bytes
  }
  return table.quantity(name, parse, 'a size of at least 1MiB, such as `16GiB`')
}

/** Describes a request: `2 GPUs of model a100 with 16GiB each`. */
export function gpusText(request: GpuRequest): string {
  const { count, model } = request
  const bytes = leastBytesOf(request)
  const memory = bytes === 0 ? '' : ` with ${bytesText(bytes)}${count > 1 ? ' each' : ''}`
  return `${countText(count, 'GPU')}${model === undefined ? '' : ` of model ${model}`}${memory}`
}

/** Returns whether a device has the requested model and size. One that reports no size counts as large enough. */
export function isSuitableGpu(
  request: GpuRequest,
  { model = '', memoryBytes = Infinity }: { readonly model?: string; readonly memoryBytes?: number },
): boolean {
  if (memoryBytes < leastBytesOf(request)) return false
  // A CUDA process can use only one MIG instance, so a job gets several only if it asks for instances by name.
  if (request.count > 1 && model.includes(' MIG ') && !/mig|\dg\W?\d+gb/i.test(request.model ?? '')) return false
  if (request.model === undefined) return true
  // ClassAd patterns match in linear time, whatever a job or a peer calls its GPU.
  return evaluate(parseExpression(`regexp("${modelPattern(request.model)}", ${formatValue(model)}, "i")`)) === true
}

/**
 * Returns the expressions that a node must satisfy to have these GPUs. They narrow a search; on a node with mixed cards,
 * only `isSuitableGpu` is exact.
 */
export function gpuExpressions(request: GpuRequest | undefined): string[] {
  if (!request?.count) return []
  const expressions = [`Gpus >= ${request.count}`]
  const bytes = leastBytesOf(request)
  if (bytes > 0) expressions.push(`(GpuMemory >= ${bytes}) =!= false`)
  if (request.model !== undefined) {
    const pattern = `"${modelPattern(request.model)}"`
    expressions.push(`(regexp(${pattern}, GpuModel, "i") =?= true || regexpMember(${pattern}, GpuDevices, "i"))`)
  }
  return expressions
}

function leastBytesOf({ memoryBytes = 0, minMemoryBytes = 0 }: GpuRequest): number {
  return Math.max(memoryBytes, minMemoryBytes)
}

/** Words that drivers and batch systems put in front of a model, or leave out. */
const BRANDS: ReadonlySet<string> = new Set(['nvidia', 'geforce', 'tesla', 'quadro', 'amd', 'radeon', 'instinct'])
const GAP = '[^a-z0-9]'

/**
 * Returns a regular expression for the names that contain a model's words in order. Words must match in full, so `a10`
 * does not match an A100, but spacing is free: `rtx3090`, `rtx_3090` and `3090` all match an RTX 3090.
 */
function modelPattern(model: string): string {
  const alternatives = alternativesOf(model).map((words) => {
    const specific = words.filter((word) => !BRANDS.has(word))
    return (specific.length > 0 ? specific : words)
      .map((word) => word.match(/[rg]tx|[a-z]+|\d+/g)!.join(`${GAP}?`))
      .join(`(${GAP}(.*${GAP})?)?`)
  })
  return `(^|${GAP}|[rg]tx|nvidia|tesla|geforce)(${alternatives.join('|')})(${GAP}|$)`
}

function alternativesOf(model: string): string[][] {
  return model.split(/[,|]/).map((name) => name.toLowerCase().match(/[a-z0-9]+/g) ?? [])
}
