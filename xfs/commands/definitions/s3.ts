import { Option, type Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { volumeName } from '../grid-path.ts'
import type { KeyOptions, ServeOptions } from '../s3.ts'

/** Declares the `roost fs s3` commands. */
export function registerS3(fs: Command, context: CommandContext): void {
  const load = () => import('../s3.ts')
  const s3 = fs.command('s3').description('serve volumes as buckets to S3 clients')
  s3.command('serve')
    .description("start this node's S3 gateway; it runs in the daemon until you stop it")
    .option('--port <number>', 'the port to listen on, or 0 for a free one (default: 7690)')
    .option('--listen <address>', 'the IP address to listen on (default: 127.0.0.1)')
    .option('--tls-cert <file>', 'serve HTTPS with this PEM certificate chain')
    .option('--tls-key <file>', "the certificate's private key")
    .action(async (options: ServeOptions) => (await load()).serve(context, options))
  s3.command('stop')
    .description('stop the S3 gateway; access keys are kept')
    .action(async () => (await load()).stop(context))
  s3.command('key')
    .description('print your S3 credentials, creating them if necessary')
    .argument('[name]', 'a name that tells your keys apart', 'default')
    .addOption(
      new Option('--format <format>', 'shell variables, or a section of a configuration file')
        .choices(['env', 'aws', 'rclone'])
        .default('env'),
    )
    .option('--volume <volume>', 'limit the key to this volume (repeatable)', (name: string, names: string[] = []) => [
      ...names,
      volumeName(name),
    ])
    .option('--read-only', 'limit the key to listing and reading')
    .option('--rotate', 'replace the key, which revokes the old one')
    .action(async (name: string, options: KeyOptions) => (await load()).key(context, name, options))
  s3.command('keys')
    .description('list access keys')
    .action(async () => (await load()).listKeys(context))
  s3.command('revoke')
    .description('revoke an access key and its presigned URLs')
    .argument('<key>', "the key's name or id")
    .action(async (key: string) => (await load()).revoke(context, key))
}
