import type { Attributes } from '../../overlay/attributes/index.ts'
import type { Rng } from '../../overlay/env/index.ts'
import { drawsFor, normal, weighted } from './draw.ts'
import type { Population } from './population.ts'

/**
 * Generates realistic Internet hosts with skewed, correlated resources. The structure follows Heien, Kondo and
 * Anderson, "Correlated resource models of Internet end hosts" (ICDCS 2011; TPDS 23(6), 2012), based on 6.7 million
 * volunteer hosts. Cores and memory are discrete, speed and disk are continuous (disk is log-normal), and memory per
 * core correlates with speed. The paper's growth laws end in 2010, so the parameters below are our own, chosen for the
 * 2020s.
 *
 * A Gaussian copula ties resources to a latent "power" from about -3 to 3. The correlations with it are 0.6 for cores,
 * 0.3 for memory per core, 0.4 for speed, 0.35 for disk and 0.5 for bandwidth. GPUs depend on the core count. Site
 * sizes follow Zipf's law over `SITE_COUNT` sites. Each site has one country and zone, and accounts for half of the
 * variance in power.
 */
export function syntheticPopulation(seed: number): Population {
  const sites = Array.from({ length: SITE_COUNT }, (_, index) => drawSite(drawsFor(seed, 'story', index), index))
  const siteWeights = sites.map((site, index) => [site, 1 / (index + 1)] as const)
  return {
    source: 'synthetic',
    attributeNames: ATTRIBUTE_NAMES,
    machine(index) {
      const rng = drawsFor(seed, 'machine', index)
      return { name: `host${index}`, attributes: drawHost(weighted(siteWeights, rng.real()), rng) }
    },
  }
}

const ATTRIBUTE_NAMES = [
  ...['Cores', 'CpuSpeed', 'Arch', 'Memory', 'Disk', 'Gpus', 'GpuMemory', 'Os', 'OsVersion'],
  ...['Site', 'Country', 'Zone', 'Bandwidth'],
]

const GIB = 1_073_741_824
const SITE_COUNT = 200
const COUNTRIES = ['DE', 'FR', 'US', 'NL', 'GB', 'IT', 'ES', 'PL', 'CH', 'SE', 'JP', 'CZ', 'FI', 'AT', 'PT', 'NO']

/** Core counts with their weights, from weak to strong machines. */
const CORES = [
  [1, 1],
  [2, 6],
  [4, 18],
  [6, 9],
  [8, 20],
  [12, 9],
  [16, 14],
  [20, 3],
  [24, 5],
  [32, 8],
  [48, 2.5],
  [64, 3],
  [96, 0.7],
  [128, 0.8],
] as const
const MEMORY_PER_CORE_GIB = [
  [0.5, 4],
  [1, 16],
  [2, 34],
  [3, 6],
  [4, 26],
  [6, 3],
  [8, 8],
  [16, 3],
] as const
const BANDWIDTH_BPS = [
  [1e8, 15],
  [1e9, 55],
  [2.5e9, 5],
  [1e10, 17],
  [2.5e10, 6],
  [1e11, 2],
] as const
const OS = [
  ['LINUX', '22.04', 30],
  ['LINUX', '24.04', 22],
  ['LINUX', '9.4', 16],
  ['LINUX', '12', 12],
  ['MACOS', '14.5', 7],
  ['WINNT', '10.0', 13],
] as const
const ARCHES = [
  ['x86_64', 88],
  ['aarch64', 11],
  ['ppc64le', 1],
] as const

interface Site {
  readonly name: string
  readonly country: string
  readonly zone: string
  /** The site's contribution to its machines' power, in standard deviations. */
  readonly power: number
  /** The quantile that selects the site's usual architecture. */
  readonly archShare: number
  readonly osShare: number
}

function drawSite(rng: Rng, index: number): Site {
  const country = COUNTRIES[Math.floor(COUNTRIES.length * rng.real() ** 2)]!
  return {
    name: `site-${String(index).padStart(3, '0')}`,
    country,
    zone: `${country.toLowerCase()}-${1 + rng.below(3)}`,
    power: normal(rng),
    archShare: rng.real(),
    osShare: rng.real(),
  }
}

function drawHost(site: Site, rng: Rng): Attributes {
  const power = Math.SQRT1_2 * (site.power + normal(rng))
  /** Draws a quantile in [0, 1) with the given correlation to power. */
  const share = (correlation: number): number =>
    standardNormalShare(correlation * power + Math.sqrt(1 - correlation ** 2) * normal(rng))
  const cores = weighted(CORES, share(0.6))
  const memoryPerCoreGib = weighted(MEMORY_PER_CORE_GIB, share(0.3))
  const speedMhz = 100 * Math.round((2_900 + 550 * (0.4 * power + 0.917 * normal(rng))) / 100)
  const diskBytes = Math.round(480e9 * Math.exp(0.9 * (0.35 * power + 0.937 * normal(rng))))
  const bandwidth = weighted(BANDWIDTH_BPS, share(0.5))
  const hasGpus = rng.real() < (cores >= 16 ? 0.28 : 0.07)
  const gpus = hasGpus
    ? weighted(
        [
          [1, 60],
          [2, 18],
          [4, 16],
          [8, 6],
        ] as const,
        share(0.5),
      )
    : 0
  // 75% of a site's machines have its usual operating system and architecture.
  const [os, osVersion] = drawOs(rng.real() < 0.75 ? site.osShare : rng.real())
  return {
    Cores: cores,
    CpuSpeed: Math.min(5_800, Math.max(1_000, speedMhz)),
    Arch: weighted(ARCHES, rng.real() < 0.75 ? site.archShare : rng.real()),
    Memory: Math.round(cores * memoryPerCoreGib * GIB),
    Disk: diskBytes,
    Gpus: gpus,
    ...(gpus > 0 && {
      GpuMemory:
        weighted(
          [
            [8, 25],
            [16, 30],
            [24, 20],
            [40, 12],
            [80, 13],
          ] as const,
          share(0.4),
        ) * GIB,
    }),
    Os: os,
    OsVersion: osVersion,
    Site: site.name,
    Country: site.country,
    Zone: site.zone,
    Bandwidth: bandwidth,
  }
}

function drawOs(share: number): readonly [name: string, version: string] {
  return weighted(
    OS.map(([name, version, weight]) => [[name, version] as const, weight] as const),
    share,
  )
}

/** Returns the standard normal CDF, accurate to 1e-7 (Abramowitz and Stegun, 26.2.17). */
function standardNormalShare(value: number): number {
  const t = 1 / (1 + 0.2316419 * Math.abs(value))
  const series = t * (0.31938153 + t * (-0.356563782 + t * (1.781477937 + t * (-1.821255978 + t * 1.330274429))))
  const tail = (Math.exp((-value * value) / 2) / Math.sqrt(2 * Math.PI)) * series
  return Math.min(value > 0 ? 1 - tail : tail, 1 - 1e-12)
}
