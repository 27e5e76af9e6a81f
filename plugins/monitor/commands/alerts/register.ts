import type { Command } from 'commander'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { examplesFor } from '../examples.ts'

const listings = () => import('./listings.ts')
const rules = () => import('./rules.ts')
const silences = () => import('./silences.ts')
const targets = () => import('./targets.ts')

const examples = examplesFor('alerts')

/** Declares `roost alerts` and its subcommands. */
export function registerAlerts(program: Command, context: CommandContext): void {
  const alerts = program
    .command('alerts')
    .description('list, define and silence alerts')
    .addHelpText('after', examples('', 'notify --mail ops@example.org', "create busy 'Load > 2 * Cores' --for 15m"))
  const command = (usage: string, description: string, ...lines: string[]): Command =>
    alerts
      .command(usage)
      .description(description)
      .addHelpText('after', examples(...lines))

  const list = command('ls', 'list firing and pending alerts, and silences (default)', 'ls --all').alias('list')
  for (const one of [alerts, list])
    one
      .option('-a, --all', 'include the alerts that were resolved in the last day')
      .action(async () => (await listings()).list(context, one.optsWithGlobals()))
  command('rules', 'list the rules and where they notify', 'rules').action(async () =>
    (await listings()).rules(context),
  )
  command('log', 'list recent notifications and their delivery', 'log').action(async () =>
    (await listings()).log(context),
  )

  const add = command(
    'create <name> [condition]',
    'create a rule for the whole grid, or restore a built-in one',
    "create busy 'Load > 2 * Cores' --for 15m --clear 'Load < Cores' --cooldown 1h --mail ops@example.org",
    "create big --on volume 'Size > 500GiB'",
  )
    .alias('add')
    .option('--on <kind>', 'what the condition is about: machine (default) or volume')
  withTargets(withRule(add)).action(async (name, when, flags) => (await rules()).add(context, name, when, flags))
  withRule(command('edit <rule>', 'change parts of a rule', 'edit machine-gone --for 30m')).action(
    async (name, flags) => (await rules()).edit(context, name, flags),
  )
  command('rm <rule>', 'remove a rule and its alerts', 'rm busy')
    .alias('remove')
    .action(async (name) => (await rules()).remove(context, name))

  const notify = command(
    'notify [rule]',
    'show or set where your notifications go, by default or for one rule',
    'notify --mail ops@example.org --webhook https://example.org/hook',
    `notify disk-full --command 'logger -- "$ROOST_ALERT_TEXT"'`,
  )
  withTargets(notify)
    .option('--none', 'remove these targets')
    .action(async (name, flags) => (await targets()).notify(context, name, flags))
  command('test [rule]', 'send a test notification to your targets', 'test', 'test disk-full').action(async (name) =>
    (await targets()).test(context, name),
  )

  command(
    'silence <rule> [subject]',
    "pause a rule's notifications, or those about one machine or volume",
    "silence machine-gone lab-3 --for 2d --reason 'new power supply'",
  )
    .option('--for <duration>', 'how long, up to 90d', '2h')
    .option('--reason <text>', 'a note for the other members')
    .action(async (name, subject, flags) => (await silences()).silence(context, name, subject, flags))
  command('unsilence <rule> [subject]', "end a rule's silences, or one of them", 'unsilence machine-gone lab-3').action(
    async (name, subject) => (await silences()).unsilence(context, name, subject),
  )
}

function withRule(command: Command): Command {
  return command
    .option('--when <condition>', 'the ClassAd condition')
    .option('--for <duration>', 'how long it must hold before the alert fires (initially 0)')
    .option('--clear <condition>', 'what resolves the alert (initially, the condition being false)')
    .option('--cooldown <duration>', 'the minimum time between firing notifications for one alert (initially 10m)')
    .option('--severity <level>', 'warning (initially) or critical')
    .option('--summary <text>', 'what notifications say instead of the condition')
    .option('--force', 'accept a label or sensor that no machine has yet')
}

function withTargets(command: Command): Command {
  const collect = (value: string, earlier: string[] = []): string[] => [...earlier, value]
  return command
    .option('--mail <address>', 'send mail (repeatable)', collect)
    .option('--webhook <url>', 'POST JSON to a URL, or to the one in @FILE (repeatable)', collect)
    .option('--command <command>', 'run a shell command on one of your machines (repeatable)', collect)
}
