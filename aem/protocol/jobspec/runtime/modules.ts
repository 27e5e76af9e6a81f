import { shape, type Attributes, type Shape } from '../../../../overlay/index.ts'
import { malformedJob, type FieldReader } from '../fields/index.ts'

/**
 * The environment modules of a job. With `load`, they are loaded before the command runs. With `need`, the command
 * loads them itself. With `ignore`, the job runs anywhere and `module` does nothing.
 */
export interface Modules {
  readonly mode: 'load' | 'need' | 'ignore'
  readonly names: readonly string[]
}

const BOUNDS = { countMax: 128, charsMax: 128 } as const

export const modulesShape: Shape<Modules> = shape.record({
  mode: shape.oneOf('load', 'need', 'ignore'),
  names: shape.list(shape.text(BOUNDS.charsMax), BOUNDS.countMax),
})

export function isModuleName(name: string): boolean {
  return name.length <= BOUNDS.charsMax && /^\w[\w.+@:=~/-]*$/.test(name)
}

export function readModules(job: FieldReader): Modules | undefined {
  const value = job.take('modules')
  if (value === undefined) return undefined
  if (value === 'ignore') return { mode: 'ignore', names: [] }
  if (typeof value !== 'object') throw malformedJob(['modules'], 'expected a list such as `[gcc/12]`, or `ignore`')
  const table = Array.isArray(value) ? undefined : job.table('modules')
  const names = table ? table.texts('need', BOUNDS) : job.texts('modules', BOUNDS)
  table?.refuseOthers({})
  const invalid = names.find((name) => !isModuleName(name))
  if (invalid !== undefined) throw malformedJob(['modules'], `\`${invalid}\` is not a module name such as \`gcc/12\``)
  return { mode: table ? 'need' : 'load', names }
}

/*
 * A node with few modules lists them in the attribute `ModuleNames`. Thousands would not fit its descriptor, so such a node
 * announces a Bloom filter in `ModuleFilter` instead, and checks the exact names before it accepts a unit. The filter
 * is a list of blocks in base 64. Its size and hash function are part of the protocol.
 */
const LISTED_COUNT_MAX = 128
const BLOCKS_COUNT = 12
const BLOCK_CHARS = 256
const PROBES_COUNT = 3
const DIGITS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/'
const DIGIT_BITS = 6
/** How many of a job's modules go into its node query, whose length is limited. */
const QUERIED_COUNT_MAX = 20

/** Returns the attributes by which a node announces the names that `module load` accepts there. */
export function moduleAttributes(names: readonly string[]): Attributes {
  if (names.length === 0) return {}
  if (names.length <= LISTED_COUNT_MAX && names.join('').length <= BLOCKS_COUNT * BLOCK_CHARS)
    return { ModuleNames: names }
  const digits = new Uint8Array(BLOCKS_COUNT * BLOCK_CHARS)
  for (const { position, mask } of names.flatMap(probesOf)) digits[position] = (digits[position] ?? 0) | mask
  const text = Array.from(digits, (digit) => DIGITS[digit]).join('')
  const blockAt = (index: number): string => text.slice(index * BLOCK_CHARS, (index + 1) * BLOCK_CHARS)
  return { ModuleFilter: Array.from({ length: BLOCKS_COUNT }, (_, index) => blockAt(index)) }
}

/** Returns a node requirement for each module. */
export function moduleNeeds({ names }: Modules): { text: string; expression: string }[] {
  return names.slice(0, QUERIED_COUNT_MAX).map((name) => {
    const probes = probesOf(name).map(({ position, mask }) => {
      const matching = DIGITS.replaceAll(/./g, (digit, value: number) => (value & mask ? digit : ''))
      const block = `ModuleFilter[${Math.floor(position / BLOCK_CHARS)}]`
      return `regexp("[${matching}]", substr(${block}, ${position % BLOCK_CHARS}, 1))`
    })
    const listed = `identicalMember("${name}", ModuleNames)`
    return { text: `modules: ${name}`, expression: `(isList(ModuleFilter) ? ${probes.join(' && ')} : ${listed})` }
  })
}

/** Returns a name's bits in the filter, from successive rounds of FNV-1a. */
function probesOf(name: string): { position: number; mask: number }[] {
  let hash = 0x81_1c_9d_c5
  return Array.from({ length: PROBES_COUNT }, () => {
    for (const char of `${name}\n`) hash = Math.imul(hash ^ char.charCodeAt(0), 0x01_00_01_93)
    const bit = (hash >>> 8) % (BLOCKS_COUNT * BLOCK_CHARS * DIGIT_BITS)
    return { position: Math.floor(bit / DIGIT_BITS), mask: 1 << (bit % DIGIT_BITS) }
  })
}
