import { readFileSync } from 'node:fs'
import { arch, availableParallelism, cpus } from 'node:os'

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
