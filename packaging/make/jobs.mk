# Uses all cores unless -j is given.
#
# Goals that are commands, as in "make deps all", must run in the order in which they were typed, so several goals
# run in parallel only if all of them are things to build.

# While it reads makefiles, make 4.3 has no -j in MAKEFLAGS, but it lets one on the command line win.
jobs_given := $(filter -j%,$(MAKEFLAGS) $(shell echo "$$MAKEFLAGS"))
ordered_goals := $(and $(word 2,$(MAKECMDGOALS)),$(filter-out all $(BUILD)/%,$(MAKECMDGOALS)))

ifeq ($(jobs_given)$(ordered_goals),)
MAKEFLAGS += -j$(shell nproc)
endif

# Even with -j, nothing may be built while "clean" is removing it.
ifneq ($(filter clean,$(MAKECMDGOALS)),)
.NOTPARALLEL:
endif
