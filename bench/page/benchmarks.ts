import type { BenchmarkTable } from './benchmark-figure.ts'

const TRANSFERS: BenchmarkTable['lines'] = [
  ['`run echo`', /^run echo: roost/],
  ['stdout', /^stdout: roost/],
  ['Folder, first run', /first run: roost/],
  ['Folder after a small edit', /small edit: roost/],
  ['Folder with a new CSV file', /new CSV file: roost/],
  ['A line inserted into that file', /^folder, line inserted: roost/],
  ['`fs put`, three copies against one', /large file: roost/],
  ['`fs sync` of 200 small files', /a tree: roost/],
]

const SCHEDULE: BenchmarkTable['lines'] = [
  ['Mean wait', /mean wait/],
  ['p99 wait', /p99 wait/],
  ['Utilisation', /utilisation/],
  ['Median run time', /median run/],
]

const GRID_SIZES = [10, 30, 50]

function sizeLines(dataSet: string, label: string): BenchmarkTable['lines'] {
  const result = (rest: string): RegExp => new RegExp(`^${dataSet}, ${rest}`)
  return [
    [`${label} to a volume`, result('to a volume: time')],
    ['CPU time of the sending daemon', result('to a volume: CPU of daemon 1')],
    ['CPU time of another store', result('to a volume: CPU of daemon 2')],
    [`${label} from a volume`, result('from a volume: time')],
    [`${label} as results`, result('results: time')],
    [`${label} as a folder, first run`, result('folder, first run: time')],
  ]
}

/** The benchmarks that docs/benchmarks.md shows. */
export const BENCHMARKS: readonly BenchmarkTable[] = [
  {
    name: 'slow-network',
    command: 'wan.ts run folder results files mount',
    repeats: ['wan.ts folder'],
    peer: 'ssh, rsync or sshfs',
    plot: 'Time relative to ssh, rsync or sshfs',
    lines: [
      ...TRANSFERS,
      ['Result back', /^result back: roost/],
      ['A CSV result', /^result, CSV file: roost/],
      ['A line inserted into that result', /^result, line inserted: roost/],
      ['Mount: write 200 small files', /copy 200 small files: roost/],
      ['Mount: first read of them', /read 200 small files: roost/],
      ['Mount: `git commit`', /git commit: roost/],
    ],
  },
  {
    name: 'fast-network',
    command: 'wan.ts --round-trip-ms 1 --mbit 1000 run folder files',
    peer: 'ssh or rsync',
    lines: TRANSFERS,
  },
  { name: 'chain', command: 'wan.ts chain', peer: 'To one node', lines: [['A folder to eight nodes', /eight/]] },
  {
    name: 'links',
    command: 'links.ts',
    peer: 'True value',
    lines: [
      ['Round trip', /^round trip, idle/],
      ['Rate, from sending a file', /^send, a file/],
      ['Rate, from receiving a file', /^receive, a file/],
      ['Rate, from a probe', /^send, probe/],
      ['`--dry-run` estimate of an upload', /^estimate, sync big/],
    ],
  },
  {
    name: 'jobs',
    command: 'jobs.ts --only one,thousand,whole --count 500 --slurm bench/peers/slurm_bench.sh',
    peer: 'Slurm',
    lines: [
      ['`roost run -- true`, against `srun true`', /^roost run/],
      ['500 separate jobs', /separate jobs/],
      ['Submission over HTTP, until acknowledged', /acknowledgement/],
      ['The same, until finished', /to exit/],
    ],
  },
  {
    name: 'queue',
    command: 'queue.ts',
    peer: 'Baseline',
    lines: [
      ['CPU just after submission', /^just after/, 'idle grid'],
      ['CPU while they wait', /^waiting/, 'idle grid'],
      ['Cancelling them by id', /^cancel ID.*time/, 'submitting'],
      ['`roost cancel --all`', /^cancel --all.*time/, 'submitting'],
    ],
  },
  {
    name: 'arrays',
    command: 'arrays.ts --only rate,guest,each --dask bench/peers/dask_bench.sh',
    repeats: ['arrays.ts --only rate --dask bench/peers/dask_bench.sh'],
    peer: 'Peer',
    lines: [
      ['10,000 elements', /^array of 10000/, 'Dask spawning `true`'],
      ["5,000 on another member's machine", /^on another/, "one's own machine"],
      ['`--each`: `gzip` of 1,000 files of 20 kB, results back', /^--each/, 'local GNU parallel'],
    ],
  },
  {
    name: 'python',
    command: 'python-pool.ts --beside bench/peers/dask_bench.sh',
    peer: 'Dask',
    lines: [['`map` of a no-op over 5,000 items', /^map/]],
  },
  {
    name: 'lending',
    command: 'lending.ts',
    peer: 'Job suspended',
    lines: [
      ['With cgroups', /^with cgroups: beside/],
      ['Without cgroups', /^without cgroups: beside/],
      ['On a `dedicated` machine', /^dedicated.*beside/],
    ],
  },
  {
    name: 's3',
    command: 's3.ts',
    peer: 'Garage',
    plot: 'Rate relative to Garage',
    lines: ['S3', 'fs'].flatMap((way): BenchmarkTable['lines'] => [
      [`${way}: put 512 MiB`, new RegExp(`^put large, roost ${way}`)],
      [`${way}: get it`, new RegExp(`^get large, roost ${way}`)],
      [`${way}: put 3,000 files of 4 KiB`, new RegExp(`^put small, roost ${way}`)],
      [`${way}: get them`, new RegExp(`^get small, roost ${way}`)],
    ]),
  },
  {
    name: 'sync',
    command: 'sync.ts',
    peer: 'rsync over ssh',
    lines: [
      ['To a volume', /^sync to/],
      ['From a volume', /^sync from/],
    ],
  },
  {
    name: 'size',
    command: 'size.ts --rounds 1',
    repeats: ['size.ts --rounds 1 --mib 0 volume', 'size.ts --rounds 1 --files 0 folder'],
    peer: 'rsync over ssh',
    lines: [
      ...sizeLines('small files', '100,000 files'),
      ['The same, after an edit', /^small files, folder, after an edit: time/],
      ['Peak memory of a daemon, with the catalog', /^small files: peak memory/],
      ...sizeLines('large file', '1 GiB'),
      ['Slowest `ps` during its upload', /^slowest `ps/, 'idle roost'],
      ['Slowest `find` during its upload', /^slowest `find/, 'idle roost'],
      ["Longest gap between renewals of a job's lease", /^longest gap/, 'their interval'],
    ],
  },
  {
    name: 'mount',
    command: 'mount.ts --rounds 1',
    peer: 'sshfs',
    lines: [
      ['Read 512 MiB', /read: roost/],
      ['Write 512 MiB', /write: roost/],
      ['`tar x` of this repository', /^tar x: roost/],
      ['Warm `stat`', /^warm stat: roost/],
      ["`stat` after the kernel's cache expires", /expires: roost/],
    ],
  },
  {
    name: 'catalog',
    command: 'catalog.ts',
    lines: [
      ['Create a file', /^create a file, large/],
      ['Memory per file', /^heap per file/],
    ],
  },
  {
    name: 'idle',
    command: 'idle.ts 12',
    peer: 'Serf',
    lines: [
      ['Share of a core', /^roost.*CPU/],
      ['Traffic', /^roost.*traffic/],
      ['Time to detect a frozen node', /^roost: detection/],
      ['A search that meets that node', /silent: dev/],
    ],
  },
  {
    name: 'memory',
    command: 'footprint.ts',
    peer: 'Idle Nomad agent',
    lines: [
      ['Idle, with all plugins', /^daemon, idle(?! after)/],
      ['After a job and a volume', /idle after/],
    ],
  },
  {
    name: 'growth',
    command: `growth.ts ${GRID_SIZES.join(' ')}`,
    peer: 'Up to 10 nodes',
    lines: [
      ...GRID_SIZES.slice(1).map(
        (size) => [`CPU time per join, up to ${size} nodes`, new RegExp(`^${size} nodes: CPU per join`)] as const,
      ),
      ['Most connections of an idle node', new RegExp(`^${GRID_SIZES.at(-1)} nodes: most connections`)],
      ['A search for all nodes', /^a search/],
      ['An array with as many elements', /^an array/],
    ],
  },
  {
    name: 'short-jobs',
    command: 'scheduling.ts --workload 1000 --seeds 103',
    weight: 80_000,
    peer: 'EASY',
    lines: SCHEDULE,
  },
  {
    name: 'compressed-log',
    command: 'scheduling.ts --workload "$ROOST_CASES/workload/hpc2n-sample.swf" --seeds 101',
    weight: 300_000,
    peer: 'EASY',
    lines: SCHEDULE,
  },
  {
    name: 'long-jobs',
    command: 'scheduling.ts --workload "$ROOST_CASES/workload/hpc2n-sample.swf" --seeds 101 --long --jobs 300',
    weight: 300_000,
    peer: 'EASY',
    lines: [
      ...SCHEDULE,
      ['Waiting jobs that started by their first estimate', /onTimeShare/],
      ['Median error of that estimate', /medianErrorMs/],
    ],
  },
]
