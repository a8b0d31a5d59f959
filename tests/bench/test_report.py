"""How the comparison with Kafka judges, saves and shows its figures. Nothing here is measured."""

import json
import pathlib
import tempfile
import unittest
from xml.etree import ElementTree

import report
import tail_causes
import versus


class Report(unittest.TestCase):
    def setUp(self):
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "results.json")
        self.results = report.Results(self.path, update=False)

    def add(self, name, system, **found):
        work = versus.WORKS[name]
        found = {**dict.fromkeys(work.units, 1), **found}
        verdicts = {"invalid": versus.why_invalid(work, found), "behind": versus.is_behind(work, found)}
        self.results.add(name, work.title, work.units, system, found | verdicts)

    def saved(self):
        return json.loads(self.path.read_text())

    def test_factors_favour_high_rates_and_low_costs(self):
        for rate in (100, 900, 300):
            self.add("consume", "Cairn", mb_per_second=rate, cpu=2)
            self.add("consume", "Kafka", mb_per_second=200, cpu=1)
        tables = report.tables(self.saved())
        self.assertIn("| Consume from disk | MB/s | 300 | 200 (**1.50**) |", tables)
        self.assertIn("| CPU, s/GB | 2.00 | 1.00 (**0.50**) |", tables)
        self.assertIn("TOO FEW ROUNDS", tables)

    def test_one_round_from_a_cache_hides_the_figure_everywhere(self):
        self.add("consume", "Cairn", mb_per_second=777)
        self.add("consume", "Cairn", mb_per_second=777, read=0.13)
        self.add("consume", "Kafka", mb_per_second=555)
        for output in (report.tables, report.summary, report.chart):
            self.assertNotIn("777", output(self.saved()))
            self.assertIn("555", output(self.saved()))
        self.assertEqual(
            report.invalid(self.saved()),
            ["INVALID: Consume from disk, Cairn, round 2: only 13 % of the records came from the disk."],
        )

    def test_every_output_names_the_release(self):
        self.results.data["versions"] = {"Cairn": "1.2.3"}
        self.add("consume", "Cairn")
        for output in (report.tables, report.summary, report.chart):
            self.assertIn("Cairn 1.2.3", output(self.saved()))

    def test_a_sustained_run_must_reach_the_disk(self):
        self.add("produce-1m", "Cairn", written=3.1)
        self.assertFalse(report.invalid(self.saved()))
        self.add("produce-1m", "Kafka", written=1.2)
        self.assertIn("Kafka, round 1: only 40 %", report.invalid(self.saved())[0])

    def test_every_round_of_a_tail_latency_is_shown(self):
        for latency in (9500, 135000, 9700):
            self.add("paced", "Cairn", **{"p99.9": latency})
        self.assertIn("| p99.9, µs | 9,500; 135,000; 9,700 |", report.tables(self.saved()))

    def test_a_system_that_falls_behind_gets_no_factor(self):
        for latency in (9000, 2_000_000, 3_000_000):
            self.add("paced", "Cairn", p50=2000)
            self.add("paced", "Kafka", p50=latency)
        self.assertIn("| p50, µs | 2,000 | cannot keep up |", report.tables(self.saved()))

    def test_an_update_replaces_only_what_it_measures(self):
        self.add("one", "Cairn", p50=900)
        self.add("one", "Kafka", p50=1200)
        self.results = report.Results(self.path, update=True)
        self.add("one", "Cairn", p50=500)
        self.assertIn("| Produce one record at a time (p50, µs) | 500 | 1,200 |", report.summary(self.saved()))

    def test_bars_are_proportional_to_the_medians(self):
        self.add("consume", "Cairn", mb_per_second=800)
        self.add("consume", "Kafka", mb_per_second=200)
        shapes = ElementTree.fromstring(report.chart(self.saved())).findall(".//{*}rect")
        cairn, kafka = (float(bar.get("width")) for bar in shapes[::2])
        self.assertAlmostEqual(cairn / kafka, 4, places=1)


class TailCauses(unittest.TestCase):
    def cause(self, **events):
        found = tail_causes.attribute([(100, 200)], {"sync": [], "turn": [], **events})
        return max(found, key=found.get)

    def test_one_slow_disk_explains_nothing(self):
        self.assertEqual(self.cause(sync=[(1, 90, 210), (1, 100, 200)]), "tail_other")
        self.assertEqual(self.cause(sync=[(1, 90, 150), (2, 150, 210)]), "tail_other")

    def test_two_slow_disks_come_before_a_slow_loop(self):
        self.assertEqual(self.cause(sync=[(1, 90, 180), (2, 120, 210)], turn=[(1, 90, 210)]), "tail_disks")

    def test_a_slow_loop_counts_only_if_it_overlaps_enough(self):
        self.assertEqual(self.cause(turn=[(3, 150, 400)]), "tail_nodes")
        self.assertEqual(self.cause(turn=[(3, 190, 400)]), "tail_other")


if __name__ == "__main__":
    unittest.main()
