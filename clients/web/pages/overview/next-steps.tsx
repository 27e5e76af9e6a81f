import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { MachineRow } from '../../../../node/api/index.ts'
import { href } from '../../lib/index.ts'
import { Card, Code, IconButton } from '../../ui/index.ts'

const HIDDEN_KEY = 'roost.next-steps-hidden'

/** Tells the owner of a one-machine grid how to continue. */
export function NextSteps({ machine }: { machine: MachineRow }): JSX.Element | null {
  const [isHidden, setHidden] = useState(() => sessionStorage.getItem(HIDDEN_KEY) !== null)
  if (isHidden) return null
  const hide = (): void => {
    sessionStorage.setItem(HIDDEN_KEY, 'true')
    setHidden(true)
  }
  const steps = [
    {
      title: 'Run a job',
      text: 'Any command will do. It appears on the map below while it runs.',
      command: 'roost run -- sleep 30',
      link: href(['jobs', 'new']),
    },
    {
      title: 'Add a machine',
      text: 'Join with this ticket on your other machine. To invite someone else, an admin leaves out --self.',
      command: 'roost invite --self',
      link: href(['people'], { tab: 'tickets' }),
    },
    {
      title: 'Choose what you lend',
      text: 'Keep some cores for yourself, or lend this machine only at night.',
      command: 'roost node offer --cores 1',
      link: href(['machines', machine.id]),
    },
  ]
  return (
    <Card
      title="Next steps"
      description="Your grid is running, with one machine."
      actions={<IconButton icon="close" label="Hide the next steps" onClick={hide} />}
    >
      <ol class="overview-steps">
        {steps.map(({ title, text, command, link }) => (
          <li key={title}>
            <a href={link}>{title}</a>
            <span class="muted">{text}</span>
            <Code copy>{command}</Code>
          </li>
        ))}
      </ol>
    </Card>
  )
}
