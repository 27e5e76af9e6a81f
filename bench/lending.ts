/** Measures how much another member's job on all cores slows down the machine's owner. */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { readProcesses, readProcessFile } from '../aem/execution/metering/index.ts'
import { Machine, until } from '../test/support/machine.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const cores = availableParallelism()
const roundCount = quick ? 1 : 5
const WORK = `i=0; while [ $i -lt ${quick ? 20_000 : 250_000} ]; do i=$((i + 1)); done`
const JOB = `for i in $(seq ${cores}); do while :; do :; done & done; echo ready; wait`
const HIDE_CGROUPS = ['unshare', '-m', 'sh', '-c', 'umount -l /sys/fs/cgroup && exec "$@"', 'sh']
const canHideCgroups = spawnSync('unshare', [...HIDE_CGROUPS.slice(1), 'true']).status === 0

header("The owner's work on all cores beside another member's job, compared with that job suspended (target: 1.1)", {
  cores,
  roundCount,
})

const guest = new Machine({ ROOST_SOFTWARE: 'sh' })
guest.configure('plugins: { aem: { copies: 1, cores: 0 } }')
writeFileSync(join(guest.home, 'job.yaml'), JSON.stringify({ run: JOB, cores, limits: { time: '2m' } }))
try {
  await guest.up()
  await measure({ isDedicated: false, through: [] })
  if (!canHideCgroups) console.log('  run this as root to measure both with and without cgroups')
  else if (!quick) await measure({ isDedicated: false, through: HIDE_CGROUPS })
  if (!quick) await measure({ isDedicated: true, through: [] })
} finally {
  await guest.end()
}

async function measure({ isDedicated, through }: { isDedicated: boolean; through: string[] }): Promise<void> {
  const lender = new Machine({ ROOST_SOFTWARE: 'sh', ROOST_DEDICATED: String(isDedicated) }, through)
  try {
    const daemon = await lender.up('--join', (await guest.json('invite')).ticket)
    await guest.untilAlive(2)
    const { id } = await guest.json('submit', 'job.yaml')
    await until('the job runs', async () => (await guest.run('logs', id)).stdout.includes('ready'))
    const { resources } = await lender.json('node', 'offer', '--memory', '100%')
    const name = `${isDedicated ? 'dedicated, ' : ''}${resources.memory.enforcedBy.includes('cgroup') ? 'with' : 'without'} cgroups`
    await lender.json('node', 'offer', '--reset')
    const [aloneMs, besideMs]: [number[], number[]] = [[], []]
    const jobMs: number[] = []
    for (let round = 0; round < roundCount; round++) {
      await lender.ask('/node/pause', {})
      await sleep(100)
      aloneMs.push(await timeMs(work))
      await lender.json('node', 'resume')
      const beforeMs = jobCpuMs()
      besideMs.push(await timeMs(work))
      jobMs.push(jobCpuMs() - beforeMs)
    }
    row(`${name}: alone`, aloneMs, 'ms')
    row(`${name}: beside the job`, besideMs, 'ms', summary(aloneMs).median)
    row(`${name}: the job's CPU time`, jobMs, 'ms')
    await guest.json('cancel', id)
    await guest.run('wait', id)
    await lender.kill(daemon, 'SIGTERM')
  } finally {
    await lender.end()
  }
}

function work(): Promise<unknown> {
  return Promise.all(Array.from({ length: cores }, () => once(spawn('sh', ['-c', WORK]), 'close')))
}

function jobCpuMs(): number {
  const loops = readProcesses().filter(({ pid }) => readProcessFile(pid, 'cmdline')?.includes(JOB))
  return loops.reduce((sum, { own }) => sum + own.userMs + own.systemMs, 0)
}
