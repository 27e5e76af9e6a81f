/**
 * The conditions that software built for one kind of GPU puts on machines. They are added to a job's `where`. Each
 * holds on a machine that lacks the attribute.
 */
import { parseExpression, referencedNames } from '../../../overlay/index.ts'

export interface GpuLimits {
  readonly vendor: 'nvidia' | 'amd'
  /** The oldest branch of NVIDIA's driver, such as 525. */
  readonly driverMin?: number | undefined
  readonly capabilityMin?: number | undefined
  /** The first compute capability for which the software has no code. */
  readonly capabilityBelow?: number | undefined
}

const VENDORS: Readonly<Record<string, string>> = { nvidia: 'an NVIDIA GPU', amd: 'an AMD GPU' }

/** In each `expression`, `#` stands for the limit. */
const CONDITIONS = [
  {
    limit: 'vendor',
    name: 'GpuVendors',
    expression: 'member("#", GpuVendors) =!= false',
    text: (vendor: string) => VENDORS[vendor] ?? vendor,
  },
  {
    limit: 'driverMin',
    name: 'GpuDriver',
    expression: 'versionGE(GpuDriver, "#") =!= false',
    text: (branch: string) => `NVIDIA driver ${branch} or newer`,
  },
  {
    limit: 'capabilityMin',
    name: 'GpuCapability',
    expression: '(GpuCapability >= #) =!= false',
    text: (least: string) => `compute capability ${least} or higher`,
  },
  {
    limit: 'capabilityBelow',
    name: 'GpuCapability',
    expression: '(GpuCapability < #) =!= false',
    text: (bound: string) => `compute capability below ${bound}`,
  },
] as const

interface GpuCondition {
  /** The attribute that it reads. */
  readonly name: string
  readonly expression: string
  readonly text: string
}

/** Returns the conditions to add to `where`, apart from those on attributes that it tests already. */
export function gpuConditionsFor(limits: GpuLimits, where: string): GpuCondition[] {
  const tested = referencedNames(parseExpression(where))
  return CONDITIONS.flatMap(({ limit, name, expression, text }) => {
    const value = limits[limit]?.toString()
    if (value === undefined || tested.has(name.toLowerCase())) return []
    return { name, expression: expression.replace('#', value), text: text(value) }
  })
}

/** Recognises one of these conditions by its expression, whatever its spaces and parentheses. */
export function gpuConditionIn(written: string): GpuCondition | undefined {
  const bare = (text: string): string => text.replaceAll(/[\s()]/g, '')
  const value = /nvidia|amd|\d+(\.\d+)?/.exec(written)?.[0] ?? ''
  const found = CONDITIONS.find(({ expression }) => bare(expression.replace('#', value)) === bare(written))
  return found && { name: found.name, expression: written, text: found.text(value) }
}
