export {
  ReservationCalendar,
  RESERVED_COUNT_MAX,
  type Present,
  type Reserved,
  type ReservingNode,
  type TakenElsewhere,
  CLEARANCE_MS,
} from './reservation-calendar.ts'
export { inTheWayText, elsewhereText } from './text.ts'
