import type { Command } from 'commander'
import type { CommandContext, CommandModule } from '../../../overlay/contract/index.ts'
import {
  getObjects,
  listObjects,
  putObject,
  removeObject,
  renewObject,
  runTransaction,
  watchObjects,
} from './objects.ts'
import { configureSpace, createSpace, listSpaces, removeSpace } from './spaces.ts'
import { publish, subscribe } from './topics.ts'

const IF_VERSION = [
  '--if-version <version>',
  'fail unless the object has this version; 0 means that it must not exist',
] as const
const OTHERS = 'what other members may do: none, read or write'

export const commands: CommandModule = {
  register(program, context) {
    registerTopics(
      declare(program, 'topic', 'publish and subscribe to messages', 'subscribe news', 'publish news hello'),
      context,
    )
    registerObjects(
      declare(program, 'object', 'read, change and watch shared objects', 'put best 0.31', 'get best'),
      context,
    )
    registerSpaces(
      declare(program, 'space', 'share messages and objects between programs', 'create lab', 'ls'),
      context,
    )
  },
}

function registerTopics(topic: Command, context: CommandContext): void {
  inSpace(
    topic,
    'publish',
    'publish a message, or each line of stdin',
    'news hello',
    `losses '{"loss": 0.31}'`,
    'log <train.log',
  )
    .argument('<topic>', 'topic name')
    .argument('[message]', 'JSON, or else text (default: each line of stdin)')
    .option('--text', 'send text even if it is valid JSON')
    .action(publish.bind(undefined, context))
  asStream(
    inSpace(topic, 'subscribe', 'print the messages of a topic as they arrive', 'news', 'done --after 0 --count 10'),
  )
    .argument('<topic>', 'topic name')
    .action(subscribe.bind(undefined, context))
}

function registerObjects(object: Command, context: CommandContext): void {
  inSpace(object, 'get', 'print values, all from one moment; --json adds their versions', 'best', 'from to --json')
    .argument('<keys...>', 'object keys')
    .action(getObjects.bind(undefined, context))
  inSpace(
    object,
    'put',
    'create or replace an object, and print its version',
    'best 0.31',
    'leader lab-3 --if-version 0 --ttl 30s',
  )
    .argument('<key>', 'object key')
    .argument('<value>', 'JSON, or else text; - reads stdin')
    .option('--text', 'store text even if it is valid JSON')
    .option('--ttl <duration>', 'delete the object after this time (default: never)')
    .option(...IF_VERSION)
    .action(putObject.bind(undefined, context))
  inSpace(object, 'rm', 'delete an object', 'best', 'leader --if-version 12')
    .alias('remove')
    .argument('<key>', 'object key')
    .option(...IF_VERSION)
    .action(removeObject.bind(undefined, context))
  inSpace(object, 'ls', 'list objects', '', 'workers/')
    .alias('list')
    .argument('[prefix]', 'list only the keys that start with this')
    .action(listObjects.bind(undefined, context))
  inSpace(object, 'renew', "restart an object's lifetime, keeping its version", 'leader --ttl 30s --if-version 12')
    .argument('<key>', 'object key')
    .requiredOption('--ttl <duration>', 'delete the object after this time')
    .option(...IF_VERSION)
    .action(renewObject.bind(undefined, context))
  const collect = (value: string, earlier: string[] = []): string[] => [...earlier, value]
  inSpace(object, 'txn', 'change several objects at once, or none', '--if from=7 --if to=9 --put from=90 --put to=110')
    .option('--if <key=version>', 'require a version, or 0 for a missing object (repeatable)', collect)
    .option('--put <key=value>', 'write an object (repeatable)', collect)
    .option('--rm <key>', 'delete an object if it exists (repeatable)', collect)
    .option('--text', 'store text even if it is valid JSON')
    .option('--ttl <duration>', 'lifetime of the written objects')
    .action(runTransaction.bind(undefined, context))
  asStream(inSpace(object, 'watch', 'print changes as they happen', 'best', 'workers/ --prefix'))
    .argument('[key]', 'object key (default: all objects)')
    .option('--prefix', 'watch all keys that start with the argument')
    .action(watchObjects.bind(undefined, context))
}

function registerSpaces(space: Command, context: CommandContext): void {
  declare(space, 'create', 'create a space, which only you can use unless you add --others', 'lab', 'lab --others read')
    .argument('<name>', 'space name')
    .option('--others <access>', `${OTHERS} (default: none)`)
    .option('--force', 'create it even if machines that are down may have it; for admins')
    .action(createSpace.bind(undefined, context))
  declare(space, 'ls', 'list the spaces', '')
    .alias('list')
    .action(() => listSpaces(context))
  declare(space, 'set', 'set who may use a space', 'lab --others write')
    .argument('<name>', 'space name')
    .requiredOption('--others <access>', OTHERS)
    .action(configureSpace.bind(undefined, context))
  declare(space, 'rm', 'remove a space and its messages', 'lab --force')
    .alias('remove')
    .argument('<name>', 'space name')
    .option('--force', 'also delete its objects')
    .action(removeSpace.bind(undefined, context))
}

function declare(parent: Command, name: string, description: string, ...examples: readonly string[]): Command {
  const words = [...new Set(['space', ...(parent.parent ? [parent.name()] : []), name])].join(' ')
  const lines = examples.map((example) => `  roost ${words} ${example}`.trimEnd())
  return parent
    .command(name)
    .description(description)
    .addHelpText('after', `\nExamples:\n${lines.join('\n')}`)
}

function inSpace(...args: Parameters<typeof declare>): Command {
  return declare(...args).option(
    '-s, --space <name>',
    'the space to use (default: your own, which only you and your jobs can use)',
  )
}

function asStream(command: Command): Command {
  return command
    .option('--after <revision>', 'start after this revision; 0 replays all that is retained (default: start now)')
    .option('-n, --count <number>', 'exit after this many messages or transactions')
}
