import { RoostError } from '../../../overlay/index.ts'
import { expandHostList } from '../../protocol/index.ts'
import type { Environment, ToolCall } from './tool-call.ts'

/** Returns the output of `scontrol`. `job` is the environment that the script started with. */
export function scontrol({ words, env }: ToolCall, job: Environment): string[] {
  const [verb, entity = '', argument] = words.filter((word) => !word.startsWith('-')).flatMap((word) => word.split('='))
  const subject = verb === 'show' ? entity.toLowerCase() : ''
  const hosts = (): string[] => expandHostList(argument ?? env.get('SLURM_JOB_NODELIST') ?? '')
  if (/^hostn(a(m(es?)?)?)?$/.test(subject)) return hosts()
  if (subject === 'hostlist') return [hosts().join(',')]
  if (subject === 'hostlistsorted') return [hosts().toSorted().join(',')]
  if (/^job(s|id)?$/.test(subject) && (argument === undefined || argument === job.get('SLURM_JOB_ID')))
    return describeJob(job, env.get('ROOST_SCRIPT'))
  throw new RoostError(
    'USAGE',
    `\`${words.join(' ')}\` is not available inside a roost job; use \`show hostnames\`, \`show hostlist\` or \`show job\``,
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
