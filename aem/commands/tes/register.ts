import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { ServeOptions } from './serve.ts'

const EXAMPLES = '\nExamples:\n  roost serve tes\n  roost serve tes --allow ~/workflows --allow /data --port 8000'

export function registerTes(program: Command, context: CommandContext): void {
  const serve = async (): Promise<void> => (await import('./serve.ts')).serveTes(context, tes.opts<ServeOptions>())
  const tes: Command = withServerOptions(program.command('tes'))
    .description('serve the GA4GH Task Execution Service API to workflow engines; tasks run as your jobs')
    // Without the word `serve`, the command line does not ask for a server.
    .action(() => (program.args[0] === 'tes' ? tes.help({ error: true }) : serve()))
  withServerOptions(tes.command('serve', { hidden: true })).action(serve)
}

function withServerOptions(command: Command): Command {
  return command
    .option(
      '--allow <directory>',
      'let tasks read and write local files below it (repeatable; default: the current directory)',
      (value: string, earlier: string[] = []) => [...earlier, value],
    )
    .option('--port <port>', 'port to listen on; 0 picks a free one', '7680')
    .option('--listen <address>', 'address to listen on; any but loopback needs TLS', '127.0.0.1')
    .option('--tls-cert <file>', 'certificate chain in PEM')
    .option('--tls-key <file>', 'private key in PEM')
    .option('--state <directory>', "where to keep the tasks and the token (default: roost's state directory)")
    .addHelpText('after', EXAMPLES)
}
