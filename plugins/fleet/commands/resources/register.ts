import type { Command } from 'commander'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { declare } from '../declare.ts'
import { bootstrap } from './bootstrap.ts'
import { verify } from './verify.ts'

export function registerResources(fleet: Command, context: CommandContext): void {
  declare(
    fleet,
    'verify',
    'report where machines differ from their profiles, and change nothing',
    '',
    "--where 'Gpus > 0'",
  )
    .option('-w, --where <expression>', 'select machines (default: all enrolled machines)')
    .addOption(fleet.createOption('--local', 'check only this machine; for its owner').conflicts('where'))
    .action(verify.bind(undefined, context))
  const example = '--format cloud-init --package https://files.example.org/roost.deb --sha256 "$SUM" --label Role=gpu'
  declare(
    fleet,
    'bootstrap',
    'print a script that installs roost on a new machine, grants it sudo, joins and enrolls',
    '>join.sh',
    example,
  )
    .addOption(
      fleet.createOption('--format <format>', 'what to print').choices(['shell', 'cloud-init']).default('shell'),
    )
    .option('--package <url>', "the URL of roost's .deb or .tar.gz, or its path on the new machine")
    .option('--sha256 <hash>', "the package's SHA-256")
    .option('--label <name=value>', 'give the machine a label (repeatable)', (label, all: string[] = []) => [
      ...all,
      label,
    ])
    .option('--allow <names>', 'limit the enrollment, as in `roost fleet enroll`')
    .option('--uses <count>', 'how many machines may use the script', '1')
    .option('--ttl <duration>', 'how long its ticket is valid', '1h')
    .option('--no-sudo', "do not give the daemon's account sudo, which system packages, files and units need")
    .action(bootstrap.bind(undefined, context))
}
