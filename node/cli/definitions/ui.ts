import { Option, type Command } from 'commander'
import type { Action } from '../action.ts'
import { actions } from '../commands/index.ts'

/** Declares `roost ui`. */
export function addUiCommand(
  program: Command,
  lazily: (load: () => Promise<Action>) => (...given: unknown[]) => Promise<void>,
  examples: (...commands: readonly string[]) => string,
): void {
  const others = ['print', 'port', 'listen', 'tlsCert', 'tlsKey', 'url']
  program
    .command('ui')
    .description('open the web console in your browser, logged in as you')
    .addHelpText(
      'after',
      examples('ui', 'ui --print --port 7680', 'ui --print --listen 0.0.0.0 --tls-cert cert.pem --tls-key key.pem'),
    )
    .option('--print', 'print the one-time link instead of opening it')
    .option('--port <number>', 'the port to listen on (default: a free one)')
    .option('--listen <address>', 'the IP address to listen on; any but loopback needs TLS (default: 127.0.0.1)')
    .option('--tls-cert <file>', 'serve HTTPS with this PEM certificate chain')
    .option('--tls-key <file>', "the certificate's private key")
    .option('--url <url>', "the HTTPS address that browsers use, such as a reverse proxy's")
    .addOption(new Option('--stop', 'close the port and log out all browsers').conflicts(others))
    .option('--serve', "internal: run a guest's console process, which `roost ui` starts for you")
    .action(lazily(actions.ui))
}
