import type { Command } from 'commander'
import type { Action } from '../action.ts'
import { loadPolicyActions } from '../commands/index.ts'

type Lazily = (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>
type Examples = (...commands: readonly string[]) => string

const FORCE = 'set rules that appear to be mistakes, such as one about an unknown member'
const FILE = 'a file of Cedar rules (`-` reads standard input)'

function load(name: keyof Awaited<ReturnType<typeof loadPolicyActions>>): () => Promise<Action> {
  return async () => (await loadPolicyActions())[name]
}

/** Declares `roost vo policy`. */
export function addGridPolicyCommands(vo: Command, lazily: Lazily, examples: Examples): void {
  const policy = vo
    .command('policy')
    .description("manage the grid's access policy")
    .addHelpText('after', examples('vo policy set policy.cedar'))
  policy
    .command('show')
    .description('print the policy')
    .addHelpText('after', examples('vo policy show --schema'))
    .option('--schema', 'print the Cedar schema for policies instead')
    .action(lazily(load('showPolicy')))
  policy
    .command('set')
    .description('set the policy for all nodes (admins only)')
    .addHelpText('after', examples('vo policy set policy.cedar'))
    .argument('<file>', FILE)
    .option('--force', FORCE)
    .action(lazily(load('setPolicy')))
  policy
    .command('clear')
    .description('remove the policy, so that nothing is forbidden')
    .addHelpText('after', examples('vo policy clear'))
    .action(lazily(load('clearPolicy')))
  policy
    .command('test')
    .description('check a policy file, and its decisions on a table of cases, without setting it')
    .addHelpText('after', examples('vo policy test policy.cedar', 'vo policy test policy.cedar policy.cases'))
    .argument('<file>', FILE)
    .argument('[cases]', 'a file of lines such as: deny bob job.submit gpus=1')
    .action(lazily(load('testPolicy')))
  policy
    .command('explain')
    .description('show why a request is allowed or denied')
    .addHelpText(
      'after',
      examples(
        'vo policy explain bob job.submit gpus=1 timeLimitSeconds=2h node=lab-3',
        'vo policy explain bob fs.write name=archive owner=alice',
      ),
    )
    .argument('<member>', 'a name or id')
    .argument('<action>', 'job.submit, job.reserve, app.publish, app.connect, vo.invite, fs.read, fs.write, ...')
    .argument(
      '[attributes...]',
      'NAME=VALUE for the resource; also node=, node.LABEL=, member.role= and member.groups=',
    )
    .option('--file <file>', 'use this policy file instead of the policies in force')
    .action(lazily(load('explainPolicy')))
}

/** Declares `roost node policy`. */
export function addNodePolicyCommands(node: Command, lazily: Lazily, examples: Examples): void {
  const policy = node
    .command('policy')
    .description("restrict this machine further than the grid's policy does")
    .addHelpText('after', examples('node policy set mine.cedar'))
  policy
    .command('show')
    .description("print this node's rules and authorisation program")
    .addHelpText('after', examples('node policy show'))
    .option('--schema', 'print the Cedar schema for rules instead')
    .action(lazily(load('showNodePolicy')))
  policy
    .command('set')
    .description("replace this node's rules, its authorisation program, or both")
    .addHelpText('after', examples('node policy set mine.cedar', 'node policy set --program ./authorize'))
    .argument('[file]', FILE)
    .option('--program <path>', 'a program that reads each request as JSON, and exits with 0 to allow it')
    .option('--force', FORCE)
    .action(lazily(load('setNodePolicy')))
  policy
    .command('clear')
    .description("remove this node's rules and authorisation program")
    .addHelpText('after', examples('node policy clear'))
    .option('--program', 'remove only the program')
    .action(lazily(load('clearNodePolicy')))
}
