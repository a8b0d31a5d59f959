cairn_test(test_planner SOURCES test_planner.c LIBS cairn_plan)
cairn_label(heavy test_planner)
