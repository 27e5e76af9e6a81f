import { execFile } from 'node:child_process'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'

export interface SlurmResults {
  readonly srunMs: number
  readonly jobsPerS: number
  readonly elementsPerS: number
}

/** Gives Slurm as many slots as roost, and removes its scheduling delays. */
const TUNING = {
  SLURM_BENCH_SLOTS: '64',
  SLURM_BENCH_SCHEDPARAMS: 'batch_sched_delay=0,sched_interval=1,bf_interval=1',
}

/** Runs a script that starts and measures a one-node Slurm, and stops that with `slurm_setup.sh` beside the script. */
export async function measureSlurm(script: string, jobsCount: number): Promise<SlurmResults> {
  const run = async (...args: string[]): Promise<string> =>
    (await promisify(execFile)('bash', args, { env: { ...process.env, ...TUNING } })).stdout
  const output = await run(script, String(jobsCount)).finally(() =>
    run(join(dirname(script), 'slurm_setup.sh'), 'stop'),
  )
  const read = (what: string, field: string): number => {
    const line = output.split('\n').find((one) => one.includes(what))
    if (line === undefined) throw new Error(`${script} printed no result for "${what}"`)
    return Number(JSON.parse(line)[field])
  }
  return {
    srunMs: read('srun -n1 true', 'median_ms'),
    jobsPerS: read('sequential submit', 'jobs_per_s'),
    elementsPerS: read('sbatch --array', 'jobs_per_s'),
  }
}
