import { nearest, RoostError } from '../../../../overlay/index.ts'
import type { QueryVocabulary } from '../../../api/index.ts'
import { get } from '../../request.ts'
import type { Session } from '../../session.ts'

const EXAMPLES_CHARS_MAX = 36

/** `roost node attributes [TEXT]`: lists what expressions can use, with the attributes that machines have first. */
export async function listAttributes(session: Session, [text = '']: readonly string[]): Promise<void> {
  const { output } = session
  const vocabulary = await get<QueryVocabulary>(session, '/machine-attributes')
  const attributes = vocabulary.attributes
    .filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()))
    .sort(
      (one, other) =>
        Number(!one.machineCount) - Number(!other.machineCount) || one.name.localeCompare(other.name, 'en'),
    )
  if (attributes.length === 0) {
    const guess = nearest(
      text,
      vocabulary.attributes.map(({ name }) => name),
    )
    throw new RoostError('USAGE', `no attribute has "${text}" in its name`, {
      hint: guess ? `did you mean ${guess}?` : '`roost node attributes` lists them all',
    })
  }
  output.document({ ...vocabulary, attributes })
  const rows = attributes.map(({ name, kind, unit, isLive, machineCount = 0, values, description = '' }) => {
    const examples = values.map(({ literal }) => literal).join(', ')
    return {
      name,
      type: unit === 'bytes' ? 'size' : kind,
      live: isLive ? 'yes' : 'no',
      machines: machineCount,
      examples: examples.length > EXAMPLES_CHARS_MAX ? `${examples.slice(0, EXAMPLES_CHARS_MAX - 3)}...` : examples,
      description,
    }
  })
  output.table(rows, ['name', 'type', 'live', 'machines', 'examples', 'description'])
  if (vocabulary.isComplete === false)
    output.progress('some machines have not answered yet; run it again to include them', 'warning')
  output.progress('`roost find --summary NAME` shows all values of an attribute')
}
