import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { refuseStrayPlaceholders } from '../../aem/client/stray-placeholders.ts'
import { JOB_TEXT_BYTES_MAX, parseJobTexts, type ReadOptions } from '../../aem/description/index.ts'
import type { JobFields } from '../../aem/protocol/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { jobExamples } from '../../scripts/docs/pages.ts'
import type { Target } from './targets.ts'
import { CASES } from '../support/cases.ts'

/** Fuzz targets for the job file formats. Any input must yield jobs or a `RoostError` within one second. */

const SCRIPT = `#!/bin/sh
#ROOST where: Cores >= 2
#ROOST notify: { web: "https://example.org/hook" }
#SBATCH -J render -N 2 --ntasks-per-node=4 -t 1-12:30 --mem=4G
#SBATCH --array=1-9%2 --output=logs/%x-%A_%a.txt --dependency=afterok:7m2k4qz0ab
#SBATCH --export=ALL,A=1 --gres=gpu:a100:2 --mail-type=END,FAIL --mail-user=ada@example.org
srun ./render "$SLURM_ARRAY_TASK_ID"
`
const ACTIVATING = `#!/bin/bash
#SBATCH --time=10
#ROOST env-from: venv:.venv
module load gcc python/3.12
export DATA="$HOME/data" # inputs
cd \${SLURM_SUBMIT_DIR:-.}
if [ -d $(pwd) ]; then source .venv/bin/activate; fi
eval "$(conda shell.bash hook)"
cat <<EOF >notes
a b
EOF
srun -n 2 bash -c 'python train.py $DATA' 2>log
`
const CONDA_RUN = `#!/bin/sh
#ROOST env-from: conda:lab
source ~/miniforge3/etc/profile.d/conda.sh
conda activate lab
srun conda run --no-capture-output -n lab python a.py
`
const NEXTFLOW = `#!/bin/bash
#SBATCH -J nf-align
#SBATCH --no-requeue
#SBATCH --signal B:USR2@30
    trap on_term TERM INT USR2
`
const PLACEHOLDERS = `run: [convert, '{}', '{/.}.png']
each: '*.jpg'
name: 'convert {#}'
env: { OUT: 'out/{.}', INDEX: '$ROOST_ARRAY_INDEX' }
`
const VISHNU = `#!/bin/sh
#% vishnu_job_name=render
#% vishnu_wallclocklimit=01:00:00
#% vishnu_nbNodesAndCpuPerNode=2:3
#% vishnu_mailNotification=ERROR
#% vishnu_notify_user=ada@example.org
date
`
const JDL = `[
  Type = "Job"; JobType = "Parametric"; Executable = "/bin/sh"; Arguments = "-c 'echo _PARAM_'";
  Parameters = 100; ParameterStart = 0; ParameterStep = 10; StdOutput = "out_PARAM_.txt";
  InputSandbox = { "a.txt", "https://example.org/b" }; OutputSandbox = { "out_PARAM_.txt" };
  Requirements = other.GlueCEInfoTotalCPUs > 2 && !RegExp("x.*", other.GlueCEUniqueID); Rank = -other.GlueCEStateEstimatedResponseTime;
  Environment = { "A=1" }; RetryCount = 3;
]`
const JSDL = `<?xml version="1.0"?>
<JobDefinition xmlns="http://schemas.ggf.org/jsdl/2005/11/jsdl" xmlns:p="http://schemas.ggf.org/jsdl/2005/11/jsdl-posix">
  <JobDescription>
    <JobIdentification><JobName>render</JobName></JobIdentification>
    <Application><p:POSIXApplication><p:Executable>/bin/date</p:Executable><p:Argument>-u</p:Argument>
      <p:Output>out</p:Output><p:WallTimeLimit>60</p:WallTimeLimit></p:POSIXApplication></Application>
    <Resources><TotalCPUCount><Exact>2</Exact></TotalCPUCount>
      <IndividualPhysicalMemory><LowerBoundedRange>1073741824</LowerBoundedRange></IndividualPhysicalMemory></Resources>
    <DataStaging><FileName>a</FileName><CreationFlag>overwrite</CreationFlag>
      <Source><URI>https://example.org/a</URI></Source></DataStaging>
  </JobDescription>
</JobDefinition>`

const SUBMITTER: ReadOptions = { directory: '/home/ada/work', env: { HOME: '/home/ada' } }

export const JOB_FILES: readonly Target[] = [
  jobFile('job-yaml', [...jobExamples(), PLACEHOLDERS]),
  jobFile('job-script', [SCRIPT, VISHNU]),
  jobFile('job-activation', [ACTIVATING, CONDA_RUN], 'job', SUBMITTER),
  jobFile('job-nextflow', [NEXTFLOW], '.command.run', SUBMITTER),
  jobFile('job-jdl', [JDL, ...publishedIn('jdl')]),
  jobFile('job-jsdl', [JSDL, ...publishedIn('jsdl')]),
]

function jobFile(name: string, texts: readonly string[], file = 'job', options: ReadOptions = {}): Target {
  return {
    name,
    bytesMax: JOB_TEXT_BYTES_MAX,
    read: (bytes) => {
      const jobs = parseJobTexts(textOf(bytes), file, undefined, options)
      for (const job of jobs) refuseStrayPlaceholders(job.raw as JobFields)
      return { ...jobs[0]!.description, isOneOfSeveral: jobs.length > 1, notes: jobs[0]!.notes }
    },
    isMessage: false,
    isTree: false,
    isText: true,
    seeds: texts.map((text) => Buffer.from(text)),
  }
}

/** Decodes a job file as strict UTF-8, as the CLI does. */
function textOf(bytes: Uint8Array): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch (cause) {
    throw new RoostError('JOB_MALFORMED', 'a job file must be UTF-8 text', { cause })
  }
}

/** Reads third-party job files from the cases directory, if it exists. */
function publishedIn(folder: string): string[] {
  const path = join(CASES, folder)
  if (!existsSync(path)) return []
  const files = readdirSync(path).filter((name) => name !== 'INDEX.tsv')
  return files.map((name) => readFileSync(join(path, name), 'utf8'))
}
