import { RoostError } from '../../../overlay/index.ts'
import { showHosts } from '../../slurm/index.ts'
import type { Environment, ToolCall } from './tool-call.ts'

/** Returns the output of `scontrol`. `job` is the environment that the script started with. */
export async function scontrol(
  { words, env }: ToolCall,
  job: Environment,
  requeue: () => Promise<void>,
): Promise<string[]> {
  const [verb, entity = '', argument] = words.filter((word) => !word.startsWith('-')).flatMap((word) => word.split('='))
  const subject = verb === 'show' ? entity.toLowerCase() : ''
  const hosts = showHosts(subject, argument ?? env.get('SLURM_JOB_NODELIST') ?? '')
  if (hosts) return hosts
  const ownIds = [job.get('SLURM_JOB_ID'), `${job.get('SLURM_ARRAY_JOB_ID')}_${job.get('SLURM_ARRAY_TASK_ID')}`]
  if (verb === 'requeue' && ownIds.includes(argument ?? entity)) return requeue().then(() => [])
  if (/^job(s|id)?$/.test(subject) && (argument === undefined || ownIds.includes(argument)))
    return describeJob(job, env.get('ROOST_SCRIPT'))
  throw new RoostError(
    'USAGE',
    `\`${words.join(' ')}\` is not available inside a roost job; use \`show hostnames\`, \`show hostlist\`, \`show job\` or \`requeue $SLURM_JOB_ID\``,
  )
}

function describeJob(job: Environment, script = '(null)'): string[] {
  const of = (name: string): string => job.get(`SLURM_${name}`) ?? '(null)'
  return [
    `JobId=${of('JOB_ID')} JobName=${of('JOB_NAME')}`,
    `   UserId=${of('JOB_USER')}(${of('JOB_UID')}) Account=${of('JOB_ACCOUNT')} Partition=${of('JOB_PARTITION')}`,
    `   JobState=RUNNING Restarts=${job.get('SLURM_RESTART_COUNT') ?? 0}`,
    `   NodeList=${of('JOB_NODELIST')}`,
    `   BatchHost=${of('JOB_NODELIST').split(',')[0]}`,
    `   NumNodes=${of('JOB_NUM_NODES')} NumTasks=${job.get('ROOST_TASKS')}`,
    `   Command=${script}`,
    `   WorkDir=${of('SUBMIT_DIR')}`,
  ]
}
