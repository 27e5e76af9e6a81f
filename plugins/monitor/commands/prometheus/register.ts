import type { Command } from 'commander'
import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { examplesFor } from '../examples.ts'
import type { OpenFlags } from './prometheus.ts'

const examples = examplesFor('serve prometheus')
const load = (): Promise<typeof import('./prometheus.ts')> => import('./prometheus.ts')

/** Declares `roost serve prometheus`. */
export function registerPrometheus(program: Command, context: CommandContext): void {
  const prometheus = program
    .command('prometheus')
    .description("serve the whole grid's metrics to Prometheus, or show the scrape configuration")
    .addHelpText('after', examples('on > prometheus.yml', '--json'))
    .action(async () => (await load()).show(context))
  prometheus
    .command('on')
    .description('open a read-only endpoint that survives restarts, and print its scrape configuration')
    .addHelpText('after', examples('on', 'on --listen 0.0.0.0 --tls-cert cert.pem --tls-key key.pem'))
    .option('--port <number>', 'the port to listen on; 0 picks a free one (default: 9667)')
    .option('--listen <address>', 'the IP address to listen on; any but loopback needs TLS (default: 127.0.0.1)')
    .option('--tls-cert <file>', 'serve HTTPS with this PEM certificate chain')
    .option('--tls-key <file>', "the certificate's private key")
    .option('--rotate', 'replace the token')
    .action(async (flags: OpenFlags) => (await load()).open(context, flags))
  prometheus
    .command('off')
    .description('close the endpoint and delete its token')
    .addHelpText('after', examples('off'))
    .action(async () => (await load()).close(context))
  prometheus
    .command('scrape')
    .description('print the current metrics of all nodes in the Prometheus format')
    .addHelpText('after', examples('scrape | grep roost_node_up'))
    .action(async () => (await load()).scrape(context))
}
