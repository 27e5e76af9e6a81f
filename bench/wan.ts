/**
 * Compares roost with ssh, rsync and sshfs between three members' machines on a slow network. Run it as root:
 *
 *     node bench/wan.ts [--round-trip-ms 40] [--mbit 100] [--mib 64] [run] [folder] [results] [files] [mount] [chain] [memory]
 *
 * `chain` sends a folder to eight nodes and to one. `memory` compares the daemons' peaks at ten times the size.
 */
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { header, quick, row, summary, timeMs } from './support/report.ts'
import { withSlowGrid, type SlowGrid } from './support/slow-grid.ts'

/** One piece of work, as scripts for host 1. */
interface Comparison {
  readonly name: string
  readonly before?: string
  readonly roost: string
  readonly peer: string
  readonly runsCount?: number
}

/** Lets background copies and leases end, so that they do not affect the next measurement. */
const REST_MS = 3_000

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    'round-trip-ms': { type: 'string', default: '40' },
    mbit: { type: 'string', default: '100' },
    mib: { type: 'string', default: quick ? '4' : '64' },
    quick: { type: 'boolean' },
  },
})
const speed = { roundTripMs: Number(values['round-trip-ms']), mbitPerS: Number(values.mbit) }
const mib = Number(values.mib)

const SSH = 'ssh -F $TOP/ssh.conf'
const THERE = `roost run --where 'Name == "m2"'`
const NOISE = `head -c ${mib}M /dev/urandom`
const TABLE = `awk 'BEGIN { for (n = ${mib * 27_000}; n--;)
  printf "%d,2026-01-%02d,station-%d,%.4f\\n", n, rand() * 28 + 1, rand() * 500, rand() * 40 }'`

const PARTS: Readonly<Record<string, readonly Comparison[]>> = {
  run: [
    { name: 'run echo', runsCount: 7, roost: `${THERE} -- echo hi`, peer: `${SSH} m2 echo hi` },
    { name: 'stdout', roost: `${THERE} -- ${NOISE} >out`, peer: `${SSH} m2 ${NOISE} >out` },
  ],
  folder: [
    { name: 'folder, first run', before: `cp -r tree p; ${NOISE} >p/model.bin`, ...inFolder('p', 'true') },
    { name: 'folder, small edit', runsCount: 5, ...inFolder('p', 'date +%N >out', 'date +%N >>1/1') },
    { name: 'folder, new CSV file', before: `${TABLE} >p/table.csv`, ...inFolder('p', 'true') },
    { name: 'folder, line inserted', before: "sed -i '1i id,day,place,value' p/table.csv", ...inFolder('p', 'true') },
  ],
  results: [
    { name: 'result back', before: 'cp -r tree q', ...inFolder('q', `${NOISE} >result`, 'rm -f result') },
    {
      name: 'result, CSV file',
      ...inFolder('q', `seq -f %.0f,station,2026-01-01 ${mib * 40_000} >table.csv`, 'rm -f result table.csv'),
    },
    {
      name: 'result, line inserted',
      before: `cd q; ${THERE} --here --yes true`,
      ...inFolder('q', 'sed -i 1iid,place,day table.csv'),
    },
  ],
  files: [
    {
      name: 'put a large file',
      before: `${NOISE} >big`,
      roost: 'roost fs put big v:/',
      peer: `rsync -a -e "${SSH}" big m2:$TOP/remote/`,
    },
    { name: 'put a tree', roost: 'roost fs sync tree/ v:/tree', peer: `rsync -a -e "${SSH}" tree m2:$TOP/remote/` },
  ],
  mount: [
    {
      name: 'mount, copy 200 small files',
      before: 'mkdir mount sshfs; roost fs mount v mount; sshfs -F $TOP/ssh.conf m2:$TOP/remote sshfs >/dev/null 2>&1',
      ...inMount('cp -r ../tree t; sync .'),
    },
    { name: 'mount, read 200 small files', ...inMount('cat t/*/* >/dev/null') },
    {
      name: 'mount, git commit',
      ...inMount('cd t/1; git init -q; git add .; git -c user.name=a -c user.email=a@example.org commit -qm a'),
    },
  ],
}

/** The parts that compare roost with itself, each on a grid of its own. */
const SCALING_PARTS: Readonly<Record<string, () => Promise<void>>> = {
  chain: () => withSlowGrid(9, speed, measureChain),
  memory: () => withSlowGrid(3, speed, measureMemory),
}

const allParts = Object.keys({ ...PARTS, ...SCALING_PARTS })
const parts = positionals.length > 0 ? positionals : quick ? Object.keys(PARTS) : allParts
const comparisons = parts.flatMap((name) => {
  if (allParts.includes(name)) return PARTS[name] ?? []
  throw new Error(`there is no part ${name}; choose from ${allParts.join(', ')}`)
})

header('Jobs and files on a slow network, compared with ssh, rsync and sshfs', { ...speed, mib })
if (comparisons.length > 0) await withSlowGrid(3, speed, compare)
for (const name of parts) await SCALING_PARTS[name]?.()

async function compare(grid: SlowGrid): Promise<void> {
  await prepare(grid)
  for (const { name, before = '', roost, peer, runsCount = 1 } of comparisons) {
    await grid.on(1, `TOP=$PWD; ${before}`)
    const ours = await measure(grid, roost, runsCount)
    const theirs = await measure(grid, peer, runsCount)
    row(`${name}: by hand`, theirs.timesMs, 'ms')
    row(`${name}: roost`, ours.timesMs, 'ms', summary(theirs.timesMs).median)
    console.log(`    MiB sent by each host: roost ${ours.sentMib.join(', ')}; by hand ${theirs.sentMib.join(', ')}`)
  }
}

async function measureChain(grid: SlowGrid): Promise<void> {
  const send = async (count: number, content = NOISE): ReturnType<typeof measure> => {
    await grid.on(1, `mkdir -p to-${count}; ${content} >to-${count}/model.bin`)
    return measure(grid, `cd to-${count}; roost run --nodes ${count} --where 'Name != "m1"' --here --yes true`, 1, 9)
  }
  // A daemon loads code for its first job.
  await send(8, 'head -c 2M /dev/urandom')
  const [one, eight] = [await send(1), await send(8)]
  row('folder to one node', one.timesMs, 'ms')
  row('folder to eight nodes', eight.timesMs, 'ms', summary(one.timesMs).median)
  console.log(`    MiB sent by each host: to one ${one.sentMib.join(', ')}; to eight ${eight.sentMib.join(', ')}`)
}

async function measureMemory({ on }: SlowGrid): Promise<void> {
  const peakMibAt = async (host: number): Promise<number> => {
    const { pid } = JSON.parse(await on(host, 'roost status --json')) as { pid: number }
    return Number(/VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024
  }
  let firstMib: number | undefined
  for (const size of [mib, 10 * mib]) {
    const noise = `head -c ${size * 512}K /dev/urandom`
    await on(1, `mkdir ${size}; cd ${size}; ${noise} >a; ${noise} | tr '\\20-\\377' x >b; ${THERE} --here --yes true`)
    const peaksMib = await Promise.all([1, 2, 3].map(peakMibAt))
    row(`peak memory of a daemon, folder of ${size} MiB`, peaksMib, 'MiB', firstMib)
    firstMib ??= summary(peaksMib).median
    await on(
      1,
      `mkdir back-${size}; cd back-${size}; touch a; ${THERE} --here --yes '${noise} >a; ${noise}' >/dev/null`,
    )
    row(
      `peak memory of a daemon, after ${size} MiB of results and output`,
      await Promise.all([1, 2, 3].map(peakMibAt)),
      'MiB',
      firstMib,
    )
  }
}

function inFolder(folder: string, command: string, edit = 'true'): Pick<Comparison, 'roost' | 'peer'> {
  const [remote, rsync] = [`$TOP/remote/${folder}`, `rsync -az -e "${SSH}"`]
  return {
    roost: `cd ${folder}; ${edit}; ${THERE} --here --yes '${command}'`,
    peer: `cd ${folder}; ${edit}; ${rsync} ./ m2:${remote}; ${SSH} m2 "cd ${remote} && ${command}"; ${rsync} m2:${remote}/ .`,
  }
}

function inMount(script: string): Pick<Comparison, 'roost' | 'peer'> {
  return { roost: `cd mount; ${script}`, peer: `cd sshfs; ${script}` }
}

async function prepare(grid: SlowGrid): Promise<void> {
  grid.finally(2, 'kill $(cat sshd.pid)')
  grid.finally(1, 'umount -l sshfs || true; roost fs unmount mount')
  await grid.on(
    2,
    `ssh-keygen -qt ed25519 -N '' -f key
    mkdir -p /run/sshd remote tree/{1..10}
    /usr/sbin/sshd -f /dev/null -h $PWD/key -o PidFile=$PWD/sshd.pid -o AuthorizedKeysFile=$PWD/key.pub \\
      -o StrictModes=no -o 'Subsystem sftp internal-sftp'
    printf '%s\\n' 'Host m2' 'HostName ${grid.network.addressOf(2)}' "IdentityFile $PWD/key" \\
      'StrictHostKeyChecking no' 'UserKnownHostsFile /dev/null' 'LogLevel ERROR' >ssh.conf
    for file in tree/{1..10}/{1..20}; do head -c 3000 /dev/urandom | base64 >$file; done`,
  )
  await grid.on(1, 'roost fs mk v; roost run -- true')
}

async function measure(
  { on, network }: SlowGrid,
  script: string,
  runsCount: number,
  hostsCount = 3,
): Promise<{ readonly timesMs: number[]; readonly sentMib: number[] }> {
  const beforeBytes = Array.from({ length: hostsCount }, (_, at) => network.sentBytes(at + 1))
  const timesMs: number[] = []
  while (timesMs.length < runsCount) timesMs.push(await timeMs(() => on(1, `TOP=$PWD; ${script}`)))
  await sleep(REST_MS)
  const sentMib = beforeBytes.map((bytes, at) => Math.round((network.sentBytes(at + 1) - bytes) / runsCount / 2 ** 20))
  return { timesMs, sentMib }
}
