import type { Family, Labels } from './exposition.ts'
import type { Sample } from './schemas.ts'

/** The most metrics that are taken from one daemon's own `/metrics`. */
const DAEMON_METRICS_COUNT_MAX = 256

export interface Reading {
  readonly family: Family
  readonly labels?: Labels
  readonly value: number
}

/** For each metric of the history, the end of its Prometheus name and its help text. */
const FIXED: Readonly<Record<string, readonly [string, string]>> = {
  'cpu.total': ['cpu_capacity_cores', 'Cores that the machine has.'],
  'cpu.offered': ['cpu_offered_cores', 'Cores that the machine lends.'],
  'cpu.reserved': ['cpu_reserved_cores', 'Cores reserved for jobs.'],
  'cpu.used': ['cpu_used_cores', 'Cores in use.'],
  'cpu.jobs': ['cpu_jobs_cores', 'Cores in use by jobs.'],
  load: ['load', 'The load average.'],
  'memory.total': ['memory_capacity_bytes', 'Memory that the machine has.'],
  'memory.offered': ['memory_offered_bytes', 'Memory that the machine lends.'],
  'memory.reserved': ['memory_reserved_bytes', 'Memory reserved for jobs.'],
  'memory.used': ['memory_used_bytes', 'Memory in use.'],
  'memory.jobs': ['memory_jobs_bytes', 'Memory in use by jobs.'],
  'disk.total': ['disk_capacity_bytes', "The size of the data directory's file system."],
  'disk.used': ['disk_used_bytes', "Used space in the data directory's file system."],
  'disk.free': ['disk_free_bytes', "Free space in the data directory's file system."],
  'disk.read': ['disk_read_bytes_per_second', 'The rate of disk reads.'],
  'disk.write': ['disk_write_bytes_per_second', 'The rate of disk writes.'],
  'network.receive': ['network_receive_bytes_per_second', 'The rate of incoming traffic.'],
  'network.send': ['network_send_bytes_per_second', 'The rate of outgoing traffic.'],
  'gpu.total': ['gpu_capacity_devices', 'GPUs that the machine has.'],
  'gpu.reserved': ['gpu_reserved_devices', 'GPUs reserved for jobs.'],
  'gpu.used': ['gpu_used_devices', 'GPUs in use, as the sum of their utilisation.'],
  'gpu.memory': ['gpu_memory_used_bytes', 'GPU memory in use.'],
  units: ['units', 'Running units.'],
  processes: ['processes', 'Running processes.'],
}

/** Metrics with a variable part in their name, which becomes a label. */
const VARIABLE: readonly { pattern: RegExp; suffix: string; help: string; divisor?: number }[] = [
  {
    pattern: /^gpu\.(?<gpu>\d+)\.utilization$/,
    suffix: 'gpu_utilization_ratio',
    help: 'How busy a GPU is.',
    divisor: 100,
  },
  { pattern: /^gpu\.(?<gpu>\d+)\.memory$/, suffix: 'gpu_memory_used_bytes', help: 'GPU memory in use.' },
  { pattern: /^sensor\.(?<name>.+)$/s, suffix: 'sensor', help: 'A value that a sensor has measured.' },
  { pattern: /^custom\.(?<name>.+)$/s, suffix: 'custom', help: 'A value that a job has published.' },
]

/** Converts a sample of the history. Returns undefined for an unknown metric. */
export function readingOf({ name, value, unitId }: Sample): Reading | undefined {
  const prefix = unitId === undefined ? 'roost_node_' : 'roost_unit_'
  const fixed = Object.hasOwn(FIXED, name) && FIXED[name]
  if (fixed) return { family: { name: prefix + fixed[0], help: fixed[1] }, value }
  for (const { pattern, suffix, help, divisor = 1 } of VARIABLE) {
    const labels = pattern.exec(name)?.groups
    if (labels) return { family: { name: prefix + suffix, help }, labels, value: value / divisor }
  }
  return undefined
}

const DAEMON_METRIC =
  /^# HELP (roost_(?!node_|unit_|nodejs_|scrape_)\w{1,200}) (.*)\n# TYPE \1 (counter|gauge)\n\1 (\S+)$/gm

/** Reads a daemon's own metrics, except those of Node.js and any that pose as the exporter's. */
export function daemonReadings(text: string): Reading[] {
  return [...text.matchAll(DAEMON_METRIC)]
    .slice(0, DAEMON_METRICS_COUNT_MAX)
    .map(([, name = '', help = '', declared, value]): Reading => {
      // Some released names have a suffix that Prometheus reserves for another type.
      const expected = name.endsWith('_total') ? 'counter' : 'gauge'
      const type = declared === expected && !/_(count|sum|bucket)$/.test(name) ? expected : 'untyped'
      return {
        family: {
          name,
          help:
            help
              .replace(/[^ -[\]-~]/g, '')
              .slice(0, 200)
              .trim() || name,
          type,
        },
        value: Number(value),
      }
    })
    .filter(({ value }) => Number.isFinite(value))
}
