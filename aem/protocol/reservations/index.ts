export {
  ReservationCalendar,
  RESERVED_COUNT_MAX,
  type Present,
  type Reserved,
  type ReservingNode,
} from './reservation-calendar.ts'
export { inTheWayText } from './text.ts'
