/* Whom the kernel ends when memory runs out: whoever uses most, but for the scores that are set here. */
#pragma once

/*
 * Spares this process, and what it starts from now on, as far as whoever started us was allowed to: a score
 * that a service manager has set may be taken again. It does nothing where nobody was spared.
 */
void oom_spare(void);

/* No favour for this process and what it starts. */
void oom_expose(void);

/* This process and what it starts go before all others. */
void oom_offer(void);
