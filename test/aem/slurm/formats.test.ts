import { expect, test } from 'vitest'
import { sacct } from '../../../aem/commands/slurm/sacct.ts'
import { sbatch } from '../../../aem/commands/slurm/sbatch.ts'
import { scancel } from '../../../aem/commands/slurm/scancel.ts'
import { scontrol } from '../../../aem/commands/slurm/scontrol.ts'
import { squeue } from '../../../aem/commands/slurm/squeue.ts'
import { srun } from '../../../aem/commands/slurm/srun.ts'
import { cpuDuration, longDuration, shortDuration } from '../../../aem/commands/slurm/text.ts'
import { runTool } from '../../../aem/commands/slurm/tool.ts'
import { parseArguments } from '../../../aem/slurm/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'

test.each([
  [0, '0:00', '00:00:00', '00:00:00'],
  [605_020, '10:05', '00:10:05', '10:05.020'],
  [3_600_000, '1:00:00', '01:00:00', '01:00:00'],
  [86_461_000, '1-00:01:01', '1-00:01:01', '1-00:01:01'],
])('writes %i ms as Slurm does', (ms, ...texts) => {
  expect([shortDuration(ms), longDuration(ms), cpuDuration(ms)]).toEqual(texts)
})

test("leaves everything after sbatch's script to the script", () => {
  expect(parseArguments('-Hn4 --job a job.sh -n 2 --'.split(' '), sbatch)).toMatchObject({
    given: [
      ['hold', ''],
      ['ntasks', '4'],
      ['job-name', 'a'],
    ],
    operands: ['job.sh', '-n', '2', '--'],
  })
})

test.each([
  ['--formt=%i', squeue, 'did you mean --format?'],
  ['-o %i%X', squeue, 'the field %X is not available'],
  ['-t RUNING', squeue, 'Invalid job state specified: RUNING'],
  ['123', squeue, 'unexpected argument 123'],
  ['-o JobID,Stat%x', sacct, 'Invalid field requested: "Stat%x"'],
  ['-S yesterday', sacct, '--starttime=yesterday: expected a time'],
  ['--name=', scancel, 'No job identification provided'],
  ['', scancel, 'Invalid job id specified'],
  ['hold ', scontrol, 'Invalid job id specified'],
  ['-A lab', scancel, "every job's account is roost"],
  ['-s USR3 1', scancel, 'unknown signal'],
  ['update JobId=1', scontrol, 'no changes specified'],
  ['reconfigure', scontrol, 'is not available'],
  ['--wrap=true job.sh', sbatch, 'either a script or --wrap'],
  ['--prolog=x true', srun, '--prolog is not supported'],
])('refuses `%s` before it calls the daemon', async (line, tool, message) => {
  const context = { output: { json: true } } as CommandContext
  await expect(runTool(context, tool, line.split(' '))).rejects.toThrow(message)
})
