import { text } from 'node:stream/consumers'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { generateVolumeKey, keyOfText, textOfKey, volumeCipher } from '../encryption/index.ts'
import type { VolumeReport } from '../service/index.ts'
import { GridFiles } from './grid-files.ts'

export interface KeyOptions {
  readonly take?: true
  readonly forget?: true
}

/** Implements `roost fs key`. Members exchange the keys of encrypted volumes themselves, outside the grid. */
export async function key(
  context: CommandContext,
  volume: string,
  { take, forget }: KeyOptions,
  input: AsyncIterable<Uint8Array> = process.stdin,
): Promise<void> {
  if (forget) await context.keys.remove(volume)
  else if (take) await takeKey(context, volume, keyOfText((await text(input)).trim()))
  if (forget || take) return context.output.document({ volume, hasKey: !forget })
  const known = await context.keys.get(volume)
  if (!known) throw new RoostError('KEY_REQUIRED', `you have no key for volume ${volume} on this machine`)
  context.output.document({ volume, key: textOfKey(known) })
  context.output.line(textOfKey(known))
}

async function takeKey(context: CommandContext, volume: string, given: Uint8Array): Promise<void> {
  const { keyId } = await new GridFiles(context).get<VolumeReport>(`/volumes/${volume}`)
  if (keyId === undefined) throw new RoostError('USAGE', `volume ${volume} is not encrypted`)
  if (keyId !== idOf(given)) throw new RoostError('KEY_REQUIRED', `the key does not match volume ${volume}`)
  await requireNoKey(context, volume)
  await context.keys.add(volume, given)
}

/**
 * Throws `CONFLICT` if the user has a key under this volume name. A client that has one refuses to write plaintext
 * there.
 */
export async function requireNoKey({ keys }: Pick<CommandContext, 'keys'>, volume: string): Promise<void> {
  if (await keys.get(volume))
    throw new RoostError('CONFLICT', `you already have a key for a volume named ${volume}`, {
      hint: `if that volume no longer exists, run \`roost fs key ${volume} --forget\``,
    })
}

/** Generates a key and saves it before the volume is created. Deletes it again only if creation definitely failed. */
export async function withNewKey<Result>(
  { keys }: Pick<CommandContext, 'keys'>,
  volume: string,
  make: (keyId: string) => Promise<Result>,
): Promise<Result> {
  const drawn = generateVolumeKey()
  await keys.add(volume, drawn)
  try {
    return await make(idOf(drawn))
  } catch (thrown) {
    if (asRoostError(thrown).certain) await keys.remove(volume)
    throw thrown
  }
}

function idOf(given: Uint8Array): string {
  return Buffer.from(volumeCipher.idOf(given)).toString('hex')
}
