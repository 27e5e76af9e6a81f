import { until } from '../support/machine.ts'
import { PROFILE } from './grid.ts'
import { under, type Tour } from './tour.ts'

/** Continues the first release's tour with the commands that release 0.2 added. */
export async function tourSecondRelease(tour: Tour): Promise<void> {
  // These print the newest record, so nothing else may happen meanwhile.
  await tour.run('vo group add staff user-n2', 'vo audit --action vo --count 1', 'history --count 1')
  await Promise.all([tourMembers, tourData, tourSpaces, tourMonitoring].map((part) => part(tour)))
  await tourFleet(tour)
  await tourOwnMachine(tour)
}

async function tourMembers(tour: Tour): Promise<void> {
  const vo = under('vo', tour)
  await tour.run('invite --self', 'context list', 'sdk cpp')
  await vo('group list', 'members', 'sessions', 'tickets', 'ssh-key list')
  await vo('quota set user-n2 --cores 16', 'quota show user-n2', 'quota rm user-n2', 'group rm staff user-n2')
  await vo('role user-n3 admin', 'rename user-n3 carol', 'backup grid.recovery')
  await vo('policy test policy.cedar', 'policy explain user-n2 fs.make name=home')
}

async function tourData(tour: Tour): Promise<void> {
  const fs = under('fs', tour)
  await tour.run('rerun DONE --detach', 'get DONE --list', 'slurm env')
  await fs('mk w', 'sync results/ w:/results', 'snap make w s', 'export w w.tar', 'import w.tar w:/again')
  await fs('snap restore w s --delete', 's3 serve --port 0', 's3 key tour', 's3 keys', 's3 revoke tour', 's3 stop')
}

async function tourSpaces(tour: Tour): Promise<void> {
  const inSpace = (...lines: string[]): Promise<unknown> => tour.run(...lines.map((line) => `${line} --space lab`))
  await under('space', tour)('create lab', 'set lab --others read', 'ls')
  await inSpace('object put a 1 --ttl 1h', 'object get a', 'object ls', 'object renew a --ttl 2h')
  await inSpace('object txn --put b=2', 'object watch a --after 0 --count 1', 'object rm a')
  await inSpace('topic publish news hello', 'topic subscribe news --after 0 --count 1')
  await tour.run('space rm lab --force')
}

async function tourMonitoring(tour: Tour): Promise<void> {
  const alerts = under('alerts', tour)
  await alerts('add busy Cores<0', 'edit busy --for 1h', 'notify busy --command true', 'silence busy --for 1h')
  await alerts('rules', 'list', 'log', 'unsilence busy', 'rm busy')
  tour.values['QUERY'] = 'SELECT\tloss\tFROM\truns'
  await under('sql', tour)('publish runs loss=0.25', 'QUERY', 'tables runs', 'unpublish runs')
  await tour.run('metrics n1 load', 'attributes Cores', 'prometheus on --port 0', 'prometheus off')
}

async function tourFleet(tour: Tour): Promise<void> {
  const fleet = under('fleet', tour)
  tour.node.write('profiles/all.yaml', PROFILE)
  await fleet('enroll --yes')
  await until(
    'n1 is enrolled',
    async () => (await tour.node.ask('/find', { where: 'Enrolled', count: 1 })).nodes.length > 0,
  )
  await fleet('plan profiles', 'apply profiles', 'rollout --no-drain', 'rollout status', 'rollout list', 'history')
  await fleet('show n1', 'get values', 'verify', 'exec -- true', 'run greet', 'actions', 'repairs', 'status', 'leave')
}

async function tourOwnMachine(tour: Tour): Promise<void> {
  const node = under('node', tour)
  await node('offer --cores 1', 'pause --for 1h', 'resume', 'offer --reset', 'isolation', 'guests')
  await node('policy show', 'policy clear', 'rm n3 --dry-run')
  await tour.run('api env', 'backup n1.tar.gz --skip-files', 'restore n1.tar.gz --check')
}
