import { statfs } from 'node:fs/promises'
import type { Attributes, AttributeValue } from '../../overlay/index.ts'
import { measureMemory } from './memory.ts'
import { measurePlatform } from './platform.ts'
import { measureProcessors } from './processors.ts'
import { measureSoftware } from './software.ts'

export interface StaticOptions {
  /** An existing directory on the disk that holds the sandboxes. */
  readonly dataDir: string
  /** Programs to look for, as paths or as names on the PATH. */
  readonly software: readonly string[]
  /** The operator's labels, such as `Site`, `Country` and `Zone`. They override measurements. */
  readonly labels: Attributes
}

/**
 * Measures the machine's static attributes. Those that cannot be determined are omitted, so queries see `undefined`
 * rather than a wrong value. The duration is dominated by the version checks, which take at most `SOFTWARE_MS_MAX`.
 */
export async function measureStatic(options: StaticOptions): Promise<Attributes> {
  const [software, disk] = await Promise.all([
    measureSoftware(options.software, process.env['PATH'] ?? ''),
    statfs(options.dataDir),
  ])
  const measured = {
    ...measureProcessors(),
    ...measureMemory(),
    Disk: disk.blocks * disk.bsize,
    ...measurePlatform(),
    Software: software,
  }
  return withLabels(measured, options.labels)
}

/** Overrides attributes with labels. Names match case-insensitively, and the label's spelling is kept. */
export function withLabels(attributes: Attributes, labels: Attributes): Attributes {
  const named = new Set(Object.keys(labels).map((name) => name.toLowerCase()))
  const kept: Record<string, AttributeValue> = {}
  for (const [name, value] of Object.entries(attributes)) if (!named.has(name.toLowerCase())) kept[name] = value
  return { ...kept, ...labels }
}
