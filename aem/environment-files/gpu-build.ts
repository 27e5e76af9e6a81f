/**
 * Works out which GPUs an environment can use, from the names and versions of its packages. The driver limits are from
 * NVIDIA's guide to minor version compatibility, and those of PyTorch from the support matrix in its RELEASE.md. Where the
 * files allow several builds, only the limits that all of them share count.
 */
import type { GpuLimits } from '../protocol/index.ts'
import type { Requirement } from './requirement-line.ts'

export interface GpuBuild {
  /** The package that decides, for messages. */
  readonly source: string
  /** Absent for a build that uses no GPU. */
  readonly limits?: GpuLimits
}

export interface Packages {
  readonly python: readonly Requirement[]
  readonly conda: readonly Requirement[]
  /** The URLs of the indexes that replace PyPI, and of those that add to it. */
  readonly indexes: { readonly main: readonly string[]; readonly extra: readonly string[] }
  /** The version of Python, if the files choose one. */
  readonly pythonVersion?: string | undefined
}

/** Versions are compared as `100 * major + minor`. Each table has the newest first. */
type Table = readonly (readonly [from: number, value: number])[]

/** The CUDA version of the builds on PyPI, by PyTorch's version. */
const PYPI_CUDA: Table = [
  [211, 1300],
  [208, 1208],
  [207, 1206],
  [205, 1204],
  [201, 1201],
  [113, 1107],
  [105, 1002],
]
/** The oldest driver and compute capability, by CUDA version. */
const DRIVER: Table = [
  [1300, 580],
  [1200, 525],
  [1100, 450],
]
const CAPABILITY: Table = [
  [1300, 7.5],
  [1200, 5],
]
/** The first compute capability for which PyTorch's wheels have no code, by CUDA version. */
const TORCH_CAPABILITY_BELOW: Table = [
  [1208, Infinity],
  [1108, 10],
  [1100, 9],
  [0, 8],
]
/** The oldest Python for which the newest PyTorch is built. */
const TORCH_PYTHON_MIN = 310

/** Packages whose releases each allow only some versions of PyTorch. */
const TORCH_COMPANION = /^(torch(vision|audio|data|text|rl)|xformers|vllm|sglang|fastai|triton|unsloth|allennlp)$/
const CONDA_CUDA = /^(pytorch-cuda|cudatoolkit|cuda-toolkit|cuda-version|cuda-runtime|cuda)$/
const TORCH_INDEX = /\/whl\/(?:nightly\/|test\/)?(cpu|xpu|cu\d+|rocm|torch_\w+)/

export function gpuBuildOf(packages: Packages): GpuBuild | undefined {
  const pinned = pinnedTorchOf(packages)
  if (pinned?.limits) return pinned
  // A project may compute with JAX, and use PyTorch only to load its data.
  return otherBuildOf(packages) ?? pinned ?? newestTorchOf(packages)
}

/** Returns the build of PyTorch, if its version or its index says which it is. */
function pinnedTorchOf({ python, indexes }: Packages): GpuBuild | undefined {
  const all = python.filter(({ name }) => name === 'torch')
  const bounded = all.filter(({ versions }) => isHeldBack(versions))
  const torches = bounded.length > 0 ? bounded : all
  const builds = torches.flatMap(({ versions }) => {
    const version = newestIn(versions)
    const local = /\+(cpu|cu\d+|rocm|)/.exec(versions)?.[1]
    const main = acceleratorsAt(indexes.main)
    if (local !== undefined) return { accelerator: local, version }
    if (main.length > 0) return main.map((accelerator) => ({ accelerator, version }))
    const cuda = isHeldBack(versions) ? lookUp(PYPI_CUDA, version) : undefined
    if (cuda === undefined) return []
    const names = [`cu${Math.floor(cuda / 100)}${cuda % 100}`, ...acceleratorsAt(indexes.extra)]
    return names.map((accelerator) => ({ accelerator, version }))
  })
  if (builds.length === 0) return undefined
  const source = [...new Set(torches.map(({ name, versions }) => name + versions))].join(' or ')
  const usable = builds.filter(({ accelerator }) => accelerator !== 'cpu')
  if (usable.length === 0) return { source }
  const limits = weakestOf(usable.map(({ accelerator, version }) => torchLimitsOf(accelerator, version)))
  return limits && { source, limits }
}

/** Returns the build that a node gets if nothing holds PyTorch back. */
function newestTorchOf({ python, indexes, pythonVersion = '' }: Packages): GpuBuild | undefined {
  const related = python.filter(({ name }) => name === 'torch' || TORCH_COMPANION.test(name))
  if (!related.some(({ name }) => name === 'torch')) return undefined
  const isLimiting = ({ name, versions }: Requirement): boolean =>
    name === 'torch' ? isHeldBack(versions) : newestIn(versions) < Infinity
  if (related.some(isLimiting)) return undefined
  if (newestIn(pythonVersion) < TORCH_PYTHON_MIN) return undefined
  const others = acceleratorsAt([...indexes.main, ...indexes.extra]).filter((accelerator) => accelerator !== 'cpu')
  const limits = weakestOf([cudaLimitsOf(PYPI_CUDA[0]![1]), ...others.map((one) => torchLimitsOf(one, Infinity))])
  return limits && { source: 'the newest torch', limits }
}

/** Finds a package that names its CUDA version, such as `jax[cuda12]`, `cupy-cuda11x` or conda's `cudatoolkit=11.3`. */
function otherBuildOf({ python, conda }: Packages): GpuBuild | undefined {
  const named = python.flatMap(({ name, extras, versions }) => {
    const source = name + (extras && `[${extras}]`) + versions
    const isRuntime = name === 'nvidia-cuda-runtime' && versions.startsWith('==')
    const major = isRuntime ? /\d+/.exec(versions)?.[0] : /(?<=[-[,+\d])cu(?:da)?(1\d)/.exec(source)?.[1]
    return major ? { source, cuda: 100 * Number(major) } : []
  })
  const chosen = conda.flatMap(({ name, versions }) =>
    CONDA_CUDA.test(name) && /^=/.test(versions) ? { source: name + versions, cuda: newestIn(versions) } : [],
  )
  const [oldest] = (chosen.length > 0 ? chosen : named).toSorted((one, other) => one.cuda - other.cuda)
  return oldest && oldest.cuda < Infinity ? { source: oldest.source, limits: cudaLimitsOf(oldest.cuda) } : undefined
}

function cudaLimitsOf(cuda: number): GpuLimits {
  return { vendor: 'nvidia', driverMin: lookUp(DRIVER, cuda), capabilityMin: lookUp(CAPABILITY, cuda) }
}

/** Returns the limits of a wheel for an accelerator such as `cu124`, or undefined if they are unknown. */
function torchLimitsOf(accelerator: string, version: number): GpuLimits | undefined {
  if (accelerator === 'rocm') return { vendor: 'amd' }
  const [, major, minor] = /^cu(\d+)(\d)$/.exec(accelerator) ?? []
  if (major === undefined) return undefined
  const cuda = 100 * Number(major) + Number(minor)
  const below = lookUp(TORCH_CAPABILITY_BELOW, cuda)
  const hasVolta = cuda < 1300 && version >= 208 && version < 211
  return {
    ...cudaLimitsOf(cuda),
    ...(cuda >= 1208 && { capabilityMin: hasVolta ? 7 : 7.5 }),
    ...(below !== Infinity && { capabilityBelow: below }),
  }
}

/** Returns the limits that exclude only the machines on which none of these builds works. */
function weakestOf(builds: readonly (GpuLimits | undefined)[]): GpuLimits | undefined {
  const vendor = builds[0]?.vendor
  if (vendor === undefined || builds.some((one) => one?.vendor !== vendor)) return undefined
  const shared = (name: Exclude<keyof GpuLimits, 'vendor'>, pick: typeof Math.min): number | undefined =>
    pick(...builds.map((one) => one?.[name] ?? NaN)) || undefined
  return {
    vendor,
    driverMin: shared('driverMin', Math.min),
    capabilityMin: shared('capabilityMin', Math.min),
    capabilityBelow: shared('capabilityBelow', Math.max),
  }
}

function acceleratorsAt(urls: readonly string[]): string[] {
  return urls.flatMap((url) => TORCH_INDEX.exec(url)?.[1] ?? [])
}

function lookUp(table: Table, version: number): number | undefined {
  return table.find(([from]) => version >= from)?.[1]
}

/** Returns whether a specifier of PyTorch names one release, or excludes the newest builds. */
function isHeldBack(versions: string): boolean {
  return /^===?\d+\.\d/.test(versions) || newestIn(versions) < PYPI_CUDA[0]![0]
}

/** Returns the newest minor version that a specifier such as `>=2.1,<2.5` allows, or Infinity if it has no upper bound. */
function newestIn(versions: string): number {
  const bounds = versions.split(',').map((clause) => {
    const [, operator, major, minor, patch] = /^(={1,3}|~=|<=?)(\d+)(?:\.(\d+|\*))?(?:\.(\d+))?/.exec(clause) ?? []
    if (operator === undefined) return Infinity
    const isAnyMinor = minor === '*' || (operator === '~=' && patch === undefined) || (operator === '=' && !minor)
    const version = 100 * Number(major) + (isAnyMinor ? 99 : Number(minor ?? 0))
    return operator === '<' && !Number(patch) ? version - 1 : version
  })
  return Math.min(...bounds)
}
