import { readFileSync } from 'node:fs'
import { statfs } from 'node:fs/promises'
import { arch, availableParallelism, cpus, platform, release } from 'node:os'
import type { Attributes, AttributeValue } from '../../overlay/index.ts'
import { measureMemory } from './memory.ts'
import { measureSoftware, type SoftwareVersions } from './software.ts'

/** JSDL 1.0 (GFD.136), section 5.2.1: ProcessorArchitectureEnumeration. It has a single value for all ARM variants. */
const JSDL_ARCHITECTURES: Readonly<Partial<Record<NodeJS.Architecture, string>>> = {
  x64: 'x86_64',
  ia32: 'x86_32',
  arm: 'arm',
  arm64: 'arm',
  ppc64: 'powerpc',
  mips: 'mips',
  mipsel: 'mips',
}

/** JSDL 1.0 (GFD.136), section 5.2.2: OperatingSystemTypeEnumeration, which is based on DMTF's CIM. */
const JSDL_SYSTEMS: Readonly<Partial<Record<NodeJS.Platform, string>>> = {
  linux: 'LINUX',
  darwin: 'MACOS',
  freebsd: 'FreeBSD',
  openbsd: 'OpenBSD',
  netbsd: 'NetBSD',
  sunos: 'SunOS',
  aix: 'AIX',
  win32: 'WINNT',
}

export interface StaticOptions {
  /** An existing directory on the disk that holds the sandboxes. */
  readonly dataDir: string
  /** Programs to look for, as paths or as names on the PATH. */
  readonly software: readonly string[]
  readonly versions?: SoftwareVersions
  /** The operator's labels, such as `Site`, `Country` and `Zone`. They override measurements. */
  readonly labels: Attributes
}

/**
 * Measures the machine's static attributes. Those that cannot be determined are omitted, so queries see `undefined`
 * rather than a wrong value. The duration is dominated by the version checks, which take at most `SOFTWARE_MS_MAX`.
 */
export async function measureStatic(options: StaticOptions): Promise<Attributes> {
  const [software, disk] = await Promise.all([
    measureSoftware(options.software, process.env['PATH'] ?? '', options.versions),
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

/**
 * Identifies the operating system. `OsVersion` is the distribution's version if it has one, and otherwise the kernel's.
 */
function measurePlatform(): { Os: string; OsVersion: string; Kernel: string } {
  return { Os: JSDL_SYSTEMS[platform()] ?? 'other', OsVersion: distributionVersion() ?? release(), Kernel: release() }
}

/** Reads the version from os-release(5). */
function distributionVersion(): string | undefined {
  try {
    return /^VERSION_ID="?([^"\n]+)"?$/m.exec(readFileSync('/etc/os-release', 'utf8'))?.[1]
  } catch {
    return undefined
  }
}

/** Describes the processors. `Cores` respects this process's CPU affinity and cgroup quota. */
export function measureProcessors(architecture: NodeJS.Architecture = arch()): {
  Cores: number
  CpuSpeed?: number
  CpuModel?: string
  Arch: string
  ArmBits?: number
} {
  const processors = cpus()
  const speedMhz = fastestMhz() ?? Math.max(0, ...processors.map((cpu) => cpu.speed))
  const model = processors[0]?.model.replace(/\s+/g, ' ').trim()
  return {
    Cores: availableParallelism(),
    ...(speedMhz > 0 && { CpuSpeed: speedMhz }),
    ...(model && model !== 'unknown' && { CpuModel: model }),
    Arch: JSDL_ARCHITECTURES[architecture] ?? 'other',
    ...(architecture.startsWith('arm') && { ArmBits: architecture === 'arm64' ? 64 : 32 }),
  }
}

/** Returns the maximum clock speed. `os.cpus` reports only the current one. */
function fastestMhz(): number | undefined {
  try {
    return Number(readFileSync('/sys/devices/system/cpu/cpu0/cpufreq/cpuinfo_max_freq', 'utf8')) / 1000
  } catch {
    return undefined
  }
}
